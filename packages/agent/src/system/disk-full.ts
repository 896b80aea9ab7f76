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
    throw new Error(`${error.message} (in ${dir})`, { cause: error });
  }
}

/** Whether an error means that the disk is full or a quota is exhausted. */
export function isDiskFull(error: unknown): error is Error {
  return ['ENOSPC', 'EDQUOT'].includes(errorCode(error) ?? '');
}
