/** The longest delay that Node.js timers support. Longer delays fire immediately. */
export const maxDelayMs = 2 ** 31 - 1;

export interface Timer {
  /** Cancels the timer. Does nothing if it has already fired. */
  cancel(): void;
}

/**
 * Calls `run` once after `delayMs` on the monotonic clock. Use this instead of `setTimeout`, which
 * fires immediately for delays above 24.8 days and can fire up to a millisecond early. `Infinity`
 * never fires. Throws a RangeError for NaN.
 */
export function after(delayMs: number, run: () => void): Timer {
  if (Number.isNaN(delayMs))
    throw new RangeError('the timer delay must be a number of milliseconds');
  const dueMs = performance.now() + Math.max(0, delayMs);
  let handle: NodeJS.Timeout | undefined;

  const arm = (): void => {
    const leftMs = dueMs - performance.now();
    const isLast = leftMs <= maxDelayMs;
    // Rounded up, because Node ignores fractions and would fire early.
    handle = setTimeout(isLast ? run : arm, isLast ? Math.ceil(Math.max(0, leftMs)) : maxDelayMs);
  };
  arm();

  return { cancel: () => clearTimeout(handle) };
}

/** Resolves after `delayMs`, or as soon as `signal` is aborted. */
export function pause(delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const end = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = after(delayMs, end);
    signal?.addEventListener('abort', end);
  });
}

/** Returns the result of `work`, or `otherwise` when it takes longer than `limitMs`. */
export async function within<T, E>(
  limitMs: number,
  work: Promise<T>,
  otherwise: E,
): Promise<T | E> {
  let timer: Timer | undefined;
  const late = new Promise<E>((resolve) => {
    timer = after(limitMs, () => resolve(otherwise));
  });
  try {
    return await Promise.race([work, late]);
  } finally {
    timer?.cancel();
  }
}

/**
 * Calls `work` with a signal that is aborted after `timeoutMs` or when any of `others` is aborted.
 * AbortSignal.any is avoided because it keeps the combined signal in memory for as long as its
 * sources live.
 */
export async function withSignal<T>(
  others: readonly AbortSignal[],
  timeoutMs: number,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  const timer = after(timeoutMs, () => controller.abort(timeoutReason()));
  for (const other of others) other.addEventListener('abort', abort);
  if (others.some(({ aborted }) => aborted)) abort();
  try {
    return await work(controller.signal);
  } finally {
    timer.cancel();
    for (const other of others) other.removeEventListener('abort', abort);
  }
}

/** The same error name that `AbortSignal.timeout` uses. */
const timeoutName = 'TimeoutError';

/** The reason for aborting a signal whose time is up. */
export function timeoutReason(): DOMException {
  return new DOMException('timed out', timeoutName);
}

/** Whether a signal was aborted by a timeout. */
export function isTimeout({ reason }: AbortSignal): boolean {
  return reason instanceof DOMException && reason.name === timeoutName;
}

/**
 * Returns the result of `start()`, or rejects with the signal's reason if `signal` is aborted
 * first. The work itself is not canceled.
 */
export async function abortable<T>(
  signal: AbortSignal | undefined,
  start: () => Promise<T>,
): Promise<T> {
  if (signal === undefined) return start();
  signal.throwIfAborted();
  let abort = (): void => undefined;
  const aborted = new Promise<never>((_, reject) => {
    abort = () => reject(signal.reason);
    signal.addEventListener('abort', abort);
  });
  try {
    return await Promise.race([start(), aborted]);
  } finally {
    signal.removeEventListener('abort', abort);
  }
}
