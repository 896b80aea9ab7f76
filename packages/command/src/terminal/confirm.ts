import { OperationError } from '@tserf/core/internal';
import { bool, type FlagTable } from '../definition/flags.js';
import type { Io } from '../output/io.js';
import { printLine } from '../output/output.js';

/** The `-yes` flag, for commands that ask for confirmation before a destructive action. */
export const yesFlag = {
  yes: bool('Skip the confirmation prompt. Required if there is no terminal.', false),
} satisfies FlagTable;

/**
 * Asks a yes/no question on the terminal. Resolves to `true` without asking if `isYes` (the value
 * of `-yes`) is set.
 *
 * @throws {OperationError} With the code `INVALID` if confirmation is needed and stdin is not a
 *   terminal.
 */
export async function isConfirmed(io: Io, question: string, isYes: boolean): Promise<boolean> {
  if (isYes) return true;
  const { onKey, stderr } = io;
  if (onKey === undefined) {
    const text = `cannot ask for confirmation without a terminal: ${question}`;
    throw new OperationError('INVALID', text, { remedy: 'Add -yes to confirm' });
  }
  stderr.write(`${question} [y/N] `);
  const key = await new Promise<string>((resolve) => {
    const stop = onKey((pressed) => {
      stop();
      resolve(pressed);
    });
  });
  const isWanted = key.toLowerCase() === 'y';
  printLine(stderr, isWanted ? 'yes' : 'no');
  return isWanted;
}
