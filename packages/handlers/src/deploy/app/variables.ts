/** The `PATH` that systemd gives to a service. */
const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** The variables that a command has without `env`. */
const providedNames = ['PATH', 'HOME', 'PWD', 'PORT', 'DEPLOY_APP', 'DEPLOY_VERSION'];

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
  const remedy =
    reference === 'PATH'
      ? `write out the directories, such as ${systemPath}`
      : `write out its value, or export ${name} in the command`;
  return `must not contain $${reference}, which is not expanded: ${remedy}`;
}
