import { expect, onTestFinished } from 'vitest';
import { tserf } from './agents.ts';
import { Running } from './processes.ts';

/** A unit may follow without a space, as in `undefinedms`. */
const placeholder = /undefined|\bNaN|\bInfinity|\[object \w+\]|Invalid Date/;

/** Fails if output has the text that JavaScript prints for a missing or unformatted value. */
export function expectNoPlaceholders(...outputs: readonly string[]): void {
  const lines = outputs.flatMap((output) => output.split('\n'));
  expect(lines.filter((line) => placeholder.test(line))).toEqual([]);
}

/** Starts tserf, and checks its output for placeholders when the test ends. */
export function startChecked(...args: readonly string[]): Running {
  const running = new Running(tserf.command, [...tserf.before, ...args]);
  onTestFinished(() => expectNoPlaceholders(running.stdout, running.stderr));
  return running;
}
