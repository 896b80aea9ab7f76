import { abortable } from '@tserf/agent/experimental';

/**
 * Runs jobs at the same time, and settles like the first that ends. Before that, it aborts the
 * others and waits for them, so that none of them overlaps with what the caller does next.
 */
export async function alongside<Result>(
  signal: AbortSignal,
  ...jobs: readonly ((signal: AbortSignal) => Promise<Result>)[]
): Promise<Result> {
  signal.throwIfAborted();
  const aborter = new AbortController();
  const abort = () => aborter.abort(signal.reason);
  signal.addEventListener('abort', abort);
  const running = jobs.map(async (job) => job(aborter.signal));
  try {
    return await Promise.race(running);
  } finally {
    signal.removeEventListener('abort', abort);
    abort();
    await Promise.allSettled(running);
  }
}

/** Rejects when the signal aborts. */
export function forever(signal: AbortSignal): Promise<never> {
  return abortable(signal, () => new Promise<never>(() => {}));
}
