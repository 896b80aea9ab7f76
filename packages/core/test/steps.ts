import type { Steps } from '../src/wire/steps.js';

/** Returns `Steps` that finish immediately with this result. */
export function* done<T>(result: T): Steps<T> {
  yield* [];
  return result;
}
