import { errorCode } from './error-text.js';

/** Resolves to the result of a file operation, or to undefined if the file does not exist. */
export function unlessMissing<Result>(work: Promise<Result>): Promise<Result | undefined> {
  return work.catch((error) => {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  });
}
