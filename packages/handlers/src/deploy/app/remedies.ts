// Recognizes the common reasons why an app fails to build or start, and says what to do. Each
// remedy needs evidence, because a wrong one is worse than none. The results end up in alerts, so they
// quote nothing from the app's output but the name of a program.

import { lastLines } from '@tserf/rollout';
import { type CommandRemedy, timeoutRemedy } from '../../shared/command-remedies.js';

/** What dash, bash and env print about a program that doesn't exist. */
const missingProgram =
  /: (?:line )?\d+: (?:exec: )?([a-z\d./_-]{1,60}): (?:command )?not found$|env: ['‘]?([a-z\d._-]{1,60})['’]?: No such file or directory$/;

/** The last line of `failureOutput`, unless the exit status was 0. */
const exitLine = /\n?^Main process exited.*$/m;

const missingFile = /\bENOENT\b|no such file or directory|: not found$/i;

const portInUse = /address already in use/i;

/** A line names a lock file or a PID file, and says that another process has it. */
const lockFile = /\b(lock|pid) ?file\b|[./](lock|pid)\b/i;
const taken =
  /\balready\b|\bexists\b|\bis (held|locked)\b|\btemporarily unavailable\b|\bacquire\b/i;

const listenDenied = /listen EACCES|\bbind\b.*permission denied|permission denied.*\bbind\b/i;

/** An absolute path that doesn't belong to an app. */
const outsidePath = /[\s'"‘]\/(?!var\/lib\/tserf-apps\/)/;

/** A process that tserf runs, and that has not become healthy. */
export interface FailedStart {
  readonly output: string;
  readonly keepsExiting: boolean;
  /** Whether it has started beside the running release. */
  readonly isSpare: boolean;
  /** The port that its check requests, if any. */
  readonly port: number | undefined;
  /** The ports on which the app's user listens. */
  readonly openPorts: readonly number[];
}

export function startRemedy(start: FailedStart): string | undefined {
  const { output, keepsExiting, isSpare, port, openPorts } = start;
  const missing = missingProgramRemedy(output.replace(exitLine, ''));
  if (missing !== undefined) return missing;
  if (hasWrittenToRelease(output))
    return "if it writes to its release, which is read-only, list the directory in 'writable' or 'shared'";
  if (output.split('\n').some(isPrivilegedPortError))
    return 'it may not use a port below 1024, so let it listen on $PORT';
  const conflict = isSpare ? overlapRemedy(output) : undefined;
  if (conflict !== undefined) return conflict;
  if (port !== undefined && portInUse.test(output) && !output.includes(String(port)))
    return 'a port that it wants is taken, so let it listen on $PORT';
  if (keepsExiting && !exitLine.test(output))
    return "its exit status is 0, but the command in 'run' must stay in the foreground";
  // In these cases, the open ports belong to the running release or to a worker.
  if (isSpare || exitLine.test(output)) return undefined;
  if (port !== undefined && openPorts.length > 0 && !openPorts.includes(port))
    return `it listens on port ${openPorts[0]}, but must listen on $PORT`;
  return undefined;
}

/** For an instance that has failed beside the running release. */
export function overlapRemedy(output: string): string | undefined {
  const isConflict = (line: string) =>
    portInUse.test(line) || (lockFile.test(line) && taken.test(line));
  if (!output.split('\n').some(isConflict)) return undefined;
  return "it found a port or a lock in use beside the running release: if it cannot run twice, set 'overlap: false'";
}

/** For `build` and `migrate` in an app's sandbox. */
export const buildRemedy: CommandRemedy = (failure) =>
  timeoutRemedy(failure) ?? missingProgramRemedy(failure.output);

/** For the `build` of an app that has `install`. */
export const linkedBuildRemedy: CommandRemedy = (failure) =>
  buildRemedy(failure) ??
  (hasWrittenToRelease(failure.output)
    ? "the result of 'install' is read-only, so change it in 'install'"
    : undefined);

/** A program of the release may only be missing from 'inputs', which `missingPathsIn` finds out. */
export const installRemedy: CommandRemedy = (failure) => {
  const [, program = ''] = missingProgram.exec(failure.output.trimEnd()) ?? [];
  return isOwnProgram(program) ? timeoutRemedy(failure) : buildRemedy(failure);
};

/** Returns the words that may name a file in `dir`, from the last lines that say that one is missing. */
export function missingPathsIn(output: string, dir: string): string[] {
  const lines = output.split('\n').filter((line) => missingFile.test(line));
  const words = lines.slice(-3).flatMap((line) => line.split(/[\s'"‘’`:,]+/).slice(0, 50));
  return words.map((word) => word.replace(`${dir}/`, '').replace(/^\.\//, '')).filter(Boolean);
}

/** A failure shows only the end of the output, but npm and compilers print the cause before that. */
export function longOutputRemedy(app: string, label: string, output: string): string | undefined {
  if (lastLines(output) === output.trimEnd()) return undefined;
  return `for more of its output, run "tserf logs ${app} -process=${label}"`;
}

export const dockerRemedy: CommandRemedy = (failure) => {
  if (/\bdocker: (command )?not found/.test(failure.output)) return 'install Docker on this node';
  if (/permission denied while trying to connect to the docker/i.test(failure.output))
    return "add the agent's user to the group docker, which is equivalent to root, and restart the agent";
  return timeoutRemedy(failure);
};

function isPrivilegedPortError(line: string): boolean {
  if (!listenDenied.test(line)) return false;
  const ports = [...line.matchAll(/(?:[ \]:]:|\.\d+:|\bport )(\d+)\b/g)];
  return ports.some(([, port]) => Number(port) < 1_024);
}

function hasWrittenToRelease(output: string): boolean {
  const lines = output.split('\n');
  return lines.some((line) => /read-only file system/i.test(line) && !outsidePath.test(line));
}

function isOwnProgram(program: string): boolean {
  return /^[^/].*\//.test(program);
}

/** Only the last line counts, because a script may go on without a program. */
function missingProgramRemedy(output: string): string | undefined {
  const [, command, interpreter] = missingProgram.exec(output.trimEnd()) ?? [];
  const program = command ?? interpreter;
  if (program === undefined) return undefined;
  if (isOwnProgram(program))
    return `${program} or its interpreter was not found: check .tserfignore and 'build'`;
  const install = `${program} was not found: install it on this node, outside /home and /root`;
  if (program.startsWith('/') || command === undefined) return install;
  return `${install}, or if it is in the release, write its path, starting with ./`;
}
