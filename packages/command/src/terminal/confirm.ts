import { OperationError } from '@tserf/core/internal';
import { bool, type FlagTable } from '../definition/flags.js';
import type { Io } from '../output/io.js';
import { printLine } from '../output/output.js';

/** The flag of commands that ask before they remove something. */
export const yesFlag = {
  yes: bool('Do not ask. Needed where no terminal can answer.', false),
} satisfies FlagTable;

/** Asks a person for a yes. Throws without a terminal, unless the command has -yes. */
export async function isConfirmed(io: Io, question: string, isYes: boolean): Promise<boolean> {
  if (isYes) return true;
  const { onKey, stderr } = io;
  if (onKey === undefined) {
    const text = `no terminal to ask: ${question}`;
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
