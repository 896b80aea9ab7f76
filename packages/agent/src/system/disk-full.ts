import { errorCode } from '@tserf/core/internal';

/**
 * Adds the directory to the error of a full disk, which does not say where it happened.
 *
 * @param work writes files in this directory
 */
export async function writingTo<Result>(dir: string, work: Promise<Result>): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    throw new Error(`${error.message} (in ${dir})`, { cause: error });
  }
}

/** No space, or a quota is used up. */
export function isDiskFull(error: unknown): error is Error {
  return ['ENOSPC', 'EDQUOT'].includes(errorCode(error) ?? '');
}
