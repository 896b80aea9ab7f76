import { TserfError } from '@tserf/agent/plugin';

/** Returns undefined if `lookUp` refuses a name or path, for callers that don't need the reason. */
export function unlessRefused<Result>(lookUp: () => Result): Result | undefined {
  try {
    return lookUp();
  } catch (error) {
    if (error instanceof TserfError) return undefined;
    throw error;
  }
}
