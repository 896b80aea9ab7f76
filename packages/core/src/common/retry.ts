import { pause } from './timer.js';

export interface RetryOptions {
  /** The delay before each retry. The number of entries is the number of retries. */
  readonly pausesMs: Iterable<number>;
  /** Whether an error is retryable. Default: all errors are. */
  readonly canRetry?: (error: unknown) => boolean;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Retries `work` until it succeeds. Rejects with the last error, or with the reason of `signal`.
 */
export async function retry<T>(
  work: () => Promise<T>,
  { pausesMs, canRetry = () => true, signal }: RetryOptions,
): Promise<T> {
  for (const pauseMs of pausesMs) {
    try {
      return await work();
    } catch (error) {
      if (!canRetry(error)) throw error;
    }
    await pause(pauseMs, signal);
    signal?.throwIfAborted();
  }
  return work();
}
