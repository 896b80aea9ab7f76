import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Retries `check` until it stops throwing, and returns its result. After `withinMs`, fails with the
 * last error. Without `everyMs`, it backs off, because many checks start a process.
 */
export async function eventually<T>(
  check: () => T | Promise<T>,
  { withinMs, everyMs }: { readonly withinMs: number; readonly everyMs?: number },
): Promise<T> {
  const startMs = Date.now();
  const deadline = startMs + withinMs;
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
      await sleep(everyMs ?? Math.min(500, 100 + (Date.now() - startMs) / 10));
    }
  }
}
