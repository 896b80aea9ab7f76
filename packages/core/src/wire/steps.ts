/**
 * An incremental computation over potentially large input, such as a cluster's state. It yields
 * wherever packets and timers may be handled, and returns the result. It never yields for small
 * clusters.
 */
export type Steps<T> = Generator<void, T, void>;

/**
 * Number of list entries per step. That is a few milliseconds of work at most, even before the JIT
 * has warmed up.
 */
const entriesPerStep = 250;

/** Whether to yield before this list entry. */
export function isNextStep(index: number): boolean {
  return index > 0 && index % entriesPerStep === 0;
}

/** Runs all steps synchronously and returns the result. */
export function runSync<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
