import type { Failure } from '../node-plan/facts.js';
import { ContentUnavailableError, type StepError } from '../resource/resource.js';
import type { Attempt } from '../switching/journal.js';

const backoffMs = { first: 60_000, longest: 3_600_000 };

/**
 * Retry delay when no member has the content. It is short and fixed, because missing content does
 * not mean that the version is bad, and a member that has the content may come back at any time.
 */
const missingContentMs = 20_000;

/** The latest failures of one resource, for the desired spec and for that of the last rollout. */
export class Backoff {
  #failures: readonly Failure[] = [];

  failureOf(specId: string | undefined): Failure | undefined {
    return this.#failures.find((failure) => failure.specId === specId);
  }

  record(
    { specId, step, failures }: Attempt,
    error: StepError,
    { desiredId, nowMs }: { readonly desiredId: string | undefined; readonly nowMs: number },
  ): void {
    const misses = this.failureOf(specId)?.misses ?? 0;
    const before = { specId, failures, misses, isFromReconciliation: step === undefined };
    const failure = afterFailure(before, error, nowMs);
    const ofDesired = this.failureOf(desiredId);
    this.#failures = ofDesired && desiredId !== specId ? [ofDesired, failure] : [failure];
  }

  /** Allows a retry at once, because the cause may have been fixed. */
  reset(): void {
    this.#failures = [];
  }
}

/**
 * Returns the state after another failure. Uses exponential backoff, unless the content was merely
 * missing.
 */
function afterFailure(
  before: Omit<Failure, 'retryAtMs' | 'error'>,
  error: StepError,
  nowMs: number,
): Failure {
  if (error instanceof ContentUnavailableError)
    return { ...before, misses: before.misses + 1, retryAtMs: nowMs + missingContentMs, error };
  const pauseMs = backoffMsAfter(before.failures);
  return { ...before, failures: before.failures + 1, misses: 0, retryAtMs: nowMs + pauseMs, error };
}

export function backoffMsAfter(earlierFailures: number): number {
  return Math.min(backoffMs.longest, backoffMs.first * 2 ** earlierFailures);
}
