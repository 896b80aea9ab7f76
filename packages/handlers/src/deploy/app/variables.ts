/** The `PATH` that systemd gives to a service. */
const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** The variables whose values change from one deploy to the next. */
const changingNames = ['PWD', 'PORT', 'DEPLOY_VERSION'];

/** The variables that a command has without `env`. */
const providedNames = ['PATH', 'HOME', 'DEPLOY_APP', ...changingNames];

/**
 * Describes a value of `env` that is written as if a shell expanded it. Any other dollar sign is
 * left alone, because it may be part of a password hash or a template.
 */
export function referenceProblem(
  name: string,
  env: Readonly<Record<string, string>>,
): string | undefined {
  const reference = [...(env[name] ?? '').matchAll(/\$\{?([A-Za-z_]\w*)/g)]
    .map(([, other = '']) => other)
    .find((other) => providedNames.includes(other) || Object.hasOwn(env, other));
  if (reference === undefined) return undefined;
  return `must not contain $${reference}, which is not expanded: ${remedyFor(name, reference)}`;
}

function remedyFor(name: string, reference: string): string {
  if (reference === 'PATH') return `write out the directories, such as ${systemPath}`;
  const exporting = `export ${name} in the command`;
  return changingNames.includes(reference) ? exporting : `write out its value, or ${exporting}`;
}
