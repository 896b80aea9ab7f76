import { pause } from '@tserf/core/internal';

/**
 * Calls `check` every 10 ms until it neither throws nor returns `false`, and resolves to its
 * result.
 *
 * @param timeoutMs Default: 30 s, which is meant only to stop a hung test.
 * @throws The last error from `check`, if the timeout expires.
 * @example
 * ```ts
 * await waitFor(() => assert.equal(node.member.tags.down, 'shop'));
 * ```
 */
export async function waitFor<Result>(
  check: () => Result | Promise<Result>,
  timeoutMs = 30_000,
): Promise<Exclude<Result, false>> {
  const endMs = performance.now() + timeoutMs;
  for (;;) {
    try {
      const result = await check();
      if (result !== false) return result as Exclude<Result, false>;
      throw new Error(`the condition is still false after ${timeoutMs} ms: ${check}`);
    } catch (error) {
      if (performance.now() >= endMs) throw error;
    }
    await pause(10);
  }
}
