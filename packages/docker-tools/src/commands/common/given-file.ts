import { errorText, OperationError, readTextFile } from '@tserf/core/internal';

/** Reads a file named on the command line. `what` describes its contents in the error message. */
export async function readGivenFile(path: string, what: string): Promise<string> {
  try {
    return await readTextFile(path, 'all-but-comments');
  } catch (error) {
    throw new OperationError('INVALID', `cannot read ${what}: ${errorText(error)}`);
  }
}
