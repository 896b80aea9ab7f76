import { readFile } from 'node:fs/promises';
import { errorText, OperationError } from '@tserf/core/internal';

/** Reads a file named on the command line. `what` describes its contents in the error message. */
export async function readGivenFile(path: string, what: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    throw new OperationError('INVALID', `cannot read ${what}: ${errorText(error)}`);
  }
}
