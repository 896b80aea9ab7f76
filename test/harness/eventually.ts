import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Retries `check` until it stops throwing, and returns its result. After `withinMs`, fails with the
 * last error.
 */
export async function eventually<T>(
  check: () => T | Promise<T>,
  { withinMs, everyMs = 100 }: { readonly withinMs: number; readonly everyMs?: number },
): Promise<T> {
  const deadline = Date.now() + withinMs;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) {
        throw new Error(
          `still failing after ${withinMs} ms: ${error instanceof Error ? error.message : error}`,
          {
            cause: error,
          },
        );
      }
      await sleep(everyMs);
    }
  }
}
