import { errorCode } from '@tserf/core/internal';

/**
 * Adds the directory to the message of a disk-full error, because such errors don't include a path.
 *
 * @param work An operation that writes files in `dir`.
 */
export async function withDiskFullContext<Result>(
  dir: string,
  work: Promise<Result>,
): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    // Node.js writes "ENOSPC: no space left on device, write".
    const text = error.message.replace(/\bE[A-Z]+: ([^,]+), \w+/, '$1');
    throw new Error(`${text} (in ${dir})`, { cause: error });
  }
}

/** Whether an error or its cause means that the disk is full or a quota is exhausted. */
export function isDiskFull(error: unknown): error is Error {
  if (['ENOSPC', 'EDQUOT'].includes(errorCode(error) ?? '')) return true;
  return error instanceof Error && isDiskFull(error.cause);
}
