import { errorCode } from '@tserf/core/internal';

/**
 * Adds the folder to the error of a full disk, which does not say where it happened.
 *
 * @param work writes files in this folder
 */
export async function writingTo<Result>(folder: string, work: Promise<Result>): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    throw new Error(`${error.message} (in ${folder})`, { cause: error });
  }
}

/** No space, or a quota is used up. */
export function isDiskFull(error: unknown): error is Error {
  return ['ENOSPC', 'EDQUOT'].includes(errorCode(error) ?? '');
}
