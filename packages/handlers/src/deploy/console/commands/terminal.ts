import { spawnSync } from 'node:child_process';
import { ReadStream } from 'node:tty';
import type { Io } from '@tserf/command';
import type { TerminalSize } from '../../app/console.js';

/** A terminal merges the outputs and changes line endings, so any redirection rules it out. */
export function hasTerminal({ onKey, stdout, stderr }: Io): boolean {
  return onKey !== undefined && stdout.isTTY === true && stderr.isTTY === true;
}

export function sizeOf({ stdout: { rows, columns } }: Io): TerminalSize | undefined {
  return rows && columns ? { rows, columns } : undefined;
}

/** Passes every key on as it is, including Ctrl-C, until the returned function is called. */
export function enterRawMode({ input }: Io): (() => void) | undefined {
  if (!(input instanceof ReadStream)) return undefined;
  input.setRawMode(true);
  // Node's raw mode still turns LF into CR LF, which misplaces the cursor of full-screen programs.
  if (process.platform !== 'win32')
    spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] });
  return () => void input.setRawMode(false);
}
