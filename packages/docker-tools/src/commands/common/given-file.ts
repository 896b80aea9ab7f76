import { readFile } from 'node:fs/promises';
import { errorText, OperationError } from '@tserf/core/internal';

/** Reads a file that the command line names. `what` it contains is for the error. */
export async function readGivenFile(path: string, what: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    throw new OperationError('INVALID', `cannot read ${what}: ${errorText(error)}`);
  }
}
