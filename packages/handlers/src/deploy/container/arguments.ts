// Pure functions that build the arguments of `docker create`.

import { StepError, sha256Of } from '@tserf/rollout';

/** The label that holds the app's name on volumes created by tserf. */
export const appLabel = 'tserf.app';

/**
 * Matches Docker options that take a value and either route traffic to a container or cannot be
 * shared by two containers. Labels are included because proxies use them for service discovery.
 */
const servingOption =
  /^(?:--(?:publish|ip6?|mac-address|net(?:work)?-alias|label(?:-file)?|cidfile)(?<joined>=.*)?|-[it]*[pl](?<attached>.+)?)$/s;

/** Variables that would change the behavior of the `docker` CLI, or of the shell that starts it. */
const clientVariable =
  /^(?:LD_|DYLD_|DOCKER_|BASH|GCONV_|GLIBC_|XDG_|SSL_CERT_(?:FILE|DIR)$|SSH_(?:AUTH_SOCK|ASKPASS)|(?:PATH|HOME|ENV|IFS|PS4|SHELL|SHELLOPTS|TMPDIR|GODEBUG)$)|_PROXY$/i;

/** Docker's maximum line length in an environment file. */
const envLineLimitBytes = 65_000;

/**
 * Removes the options that must not be passed to a one-off container that runs alongside the app's
 * container.
 */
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

/** The defaults of Docker's `local` driver, which add up to 100 MB. */
const logLimits = { 'max-size': '20m', 'max-file': '5' };

/**
 * Returns the options that bound a log with this driver and these options, if it needs any. Only
 * `json-file` fills the disk by default, and most other drivers reject them.
 */
export function logLimitOptions(driver: string, options: Readonly<Record<string, string>>) {
  if (driver !== 'json-file' || 'max-size' in options) return [];
  return Object.entries(logLimits)
    .filter(([name]) => !(name in options))
    .map(([name, value]) => `--log-opt=${name}=${value}`);
}

/** Turns off a container's log. Docker refuses options for the log in that case. */
export function withoutLog(words: readonly string[]): string[] {
  const isLogOption = (word: string, index: number) =>
    /^--log-opt(?:=|$)/.test(word) || words[index - 1] === '--log-opt';
  return [...words.filter((word, index) => !isLogOption(word, index)), '--log-driver=none'];
}

/**
 * Splits a command line into executable and arguments. Simple commands bypass the shell, which some
 * images lack.
 */
export function commandWords(line: string): readonly [string, ...string[]] {
  const isPlain = /^[\w./-]+(?: +[\w./:=,@+-]+)*$/.test(line.trim());
  const [executable = '', ...args] = line.trim().split(/ +/);
  return isPlain ? [executable, ...args] : ['/bin/sh', '-c', line];
}

/**
 * Splits a container's variables so that no value appears on a command line. Most go into an
 * environment file. Values that the file cannot hold (multiline or very long ones) are inherited
 * from the Docker CLI's environment.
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
      throw new StepError(
        `${name} must be a single line in a container: change the value, or rename the variable`,
      );
    else inherited[name] = value;
  }
  return { file: lines.join(''), inherited };
}

/**
 * Returns the option that mounts the app's volume for a directory. The volume's name depends only
 * on the app and the path, so the volume persists across releases.
 */
export function volumeOption(app: string, path: string): string {
  const readable = path.replace(/[^A-Za-z0-9]+/g, '-').slice(1, 40);
  // The app's name ends at the last dot, so no path can produce the name of another app's volume.
  const name = `tserf-${app}.${readable}-${sha256Of(path).slice(0, 16)}`;
  // Quote the path, because the fields are parsed as CSV and the path may come from the image,
  // which is untrusted.
  const target = `"target=${path.replaceAll('"', '""')}"`;
  return `--mount=type=volume,source=${name},${target},volume-label=${appLabel}=${app}`;
}

/** The app's port on the node, for `docker_options` and the commands that run there. */
export function portVariable({
  port,
}: {
  readonly port?: number | undefined;
}): Record<string, string> {
  return port === undefined ? {} : { PORT: String(port) };
}

/** Whether `volumeOption` gives this name to a volume of the app. */
export function isVolumeOf(app: string, volume: string): boolean {
  return volume.replace(/[^.]*$/, '') === `tserf-${app}.`;
}
