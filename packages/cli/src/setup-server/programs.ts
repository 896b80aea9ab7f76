import { spawnSync } from 'node:child_process';
import { CommandError } from '@tserf/command';

type CommandLine = readonly [executable: string, ...args: string[]];

export const packagedTserf = '/usr/lib/tserf/tserf';

const timeoutMs = 120_000;
const shownLines = 15;

/** Returns a command line that runs another as the agent's user. */
export const asAgent = (...line: CommandLine): CommandLine => [
  'runuser',
  '-u',
  'tserf',
  '--',
  ...line,
];

/** Runs a program, and returns what it has printed, even if it fails. */
export function attempt([executable, ...args]: CommandLine, input = '') {
  const { status, stdout, stderr, error } = spawnSync(executable, args, {
    input,
    encoding: 'utf8',
    timeout: timeoutMs,
  });
  return { isOk: status === 0, stdout: stdout ?? '', stderr: error?.message ?? stderr.trim() };
}

/** @throws {CommandError} With the program's output, if it fails. */
export function run(line: CommandLine, input = '') {
  const result = attempt(line, input);
  if (result.isOk) return result;
  throw new CommandError(`"${line.join(' ')}" failed:\n${result.stdout}${result.stderr}`.trim());
}

export const isActive = (unit: string) => attempt(['systemctl', 'is-active', unit]).isOk;

/** Returns the end of a unit's log, without stack traces, which would push out their message. */
export function journalOf(unit: string): string {
  const { stdout } = attempt(['journalctl', `--unit=${unit}`, '--lines=100', '--output=cat']);
  const lines = stdout.split('\n').filter((line) => !/^( +at |$)/.test(line));
  return lines.slice(-shownLines).join('\n');
}
