import { errorCode } from '@tserf/agent/plugin';

/** The result of work with a file, or undefined if there is no such file. */
export function unlessMissing<Result>(work: Promise<Result>): Promise<Result | undefined> {
  return work.catch((error) => {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  });
}
