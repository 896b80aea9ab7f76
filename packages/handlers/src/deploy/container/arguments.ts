// Pure functions that build the arguments of `docker create`.

import { StepError, sha256Of } from '@tserf/rollout';

/** Volumes that tserf has created have the name of their app in this label. */
export const appLabel = 'tserf.app';

/** Options with a value through which a container gets traffic, or which two containers cannot share. Proxies find containers by label. */
const servingOption =
  /^(?:--(?:publish|ip6?|mac-address|net(?:work)?-alias|label(?:-file)?|cidfile)(?<joined>=.*)?|-[it]*[pl](?<attached>.+)?)$/s;

/** Variables that would change what the `docker` CLI, or the shell that starts it, does on this node. */
const clientVariable =
  /^(?:LD_|DYLD_|DOCKER_|BASH|GCONV_|GLIBC_|XDG_|SSL_CERT_(?:FILE|DIR)$|SSH_(?:AUTH_SOCK|ASKPASS)|(?:PATH|HOME|ENV|IFS|PS4|SHELL|SHELLOPTS|TMPDIR|GODEBUG)$)|_PROXY$/i;

/** Docker reads no longer line from an environment file. */
const envLineLimitBytes = 65_000;

/** The options for a one-off container that runs beside the app's. */
export function oneOffOptions(words: readonly string[]): string[] {
  const kept: string[] = [];
  for (let index = 0; index < words.length; index += 1) {
    const word = words[index] ?? '';
    const groups = servingOption.exec(word)?.groups;
    if (groups !== undefined) {
      const hasValue = (groups['joined'] ?? groups['attached']) !== undefined;
      if (!hasValue) index += 1;
    } else if (!/^(?:-[it]*P[it]*|--publish-all(?:=.*)?)$/.test(word)) kept.push(word);
  }
  return kept;
}

/** The executable and the arguments for a command line. Plain words need no shell, which some images lack. */
export function commandWords(line: string): readonly [string, ...string[]] {
  const isPlain = /^[\w./-]+(?: +[\w./:=,@+-]+)*$/.test(line.trim());
  const [executable = '', ...args] = line.trim().split(/ +/);
  return isPlain ? [executable, ...args] : ['/bin/sh', '-c', line];
}

/**
 * Splits a container's variables so that no value is on a command line: most go into an environment file, and those that it cannot hold
 * are inherited from the CLI.
 *
 * @throws {StepError} If an inherited variable would affect the CLI itself.
 */
export function splitEnvironment(variables: Readonly<Record<string, string>>) {
  const lines: string[] = [];
  const inherited: Record<string, string> = {};
  for (const [name, value] of Object.entries(variables)) {
    const line = `${name}=${value}`;
    if (!/[\r\n]/.test(value) && Buffer.byteLength(line) < envLineLimitBytes)
      lines.push(`${line}\n`);
    else if (clientVariable.test(name))
      throw new StepError(`${name} must be a single line in a container, or have another name`);
    else inherited[name] = value;
  }
  return { file: lines.join(''), inherited };
}

/** The option that mounts the app's volume for a directory. The name depends only on the app and the path, so the volume outlives releases. */
export function volumeOption(app: string, path: string): string {
  const readable = path.replace(/[^A-Za-z0-9]+/g, '-').slice(0, 40);
  const name = `tserf-${app}${readable}-${sha256Of(`${app}:${path}`).slice(0, 8)}`;
  // The fields are CSV, and an image chooses its own paths.
  const target = `"target=${path.replaceAll('"', '""')}"`;
  return `--mount=type=volume,source=${name},${target},volume-label=${appLabel}=${app}`;
}
