import { readFileSync } from 'node:fs';
import { shellWord } from '@tserf/agent/plugin';

/**
 * Reads a program from this package's `scripts` directory. Programs are passed to the shell as
 * text, because an app's sandbox may hide the directory where tserf is installed. Read them when
 * the plugin loads, because an upgrade replaces the files while the old agent is still running.
 */
export function readProgram(name: string): string {
  return readFileSync(new URL(`../../../scripts/${name}`, import.meta.url), 'utf8');
}

/** Returns a script that runs a program with these arguments. */
export function withArguments(program: string, args: readonly string[]): string {
  return `set -- ${args.map(shellWord).join(' ')}\n${program}`;
}
