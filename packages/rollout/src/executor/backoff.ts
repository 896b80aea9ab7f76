import { ContentUnavailableError, type StepError } from '../resource/resource.js';
import type { Attempt } from '../switching/journal.js';

const backoffMs = { first: 60_000, longest: 3_600_000 };

/**
 * Retry delay when no member has the content. It is short and fixed, because missing content does
 * not mean that the version is bad, and a member that has the content may come back at any time.
 */
const missingContentMs = 20_000;

/**
 * Number of consecutive attempts that may find no content before an alert is raised. Right after
 * startup, a node may not yet know the members that have the content.
 */
const missesBeforeAlert = 3;

/** Why a spec could not be applied on this node, and when to try again. */
export interface Failure {
  readonly specId: string;
  /** The number of times that the version itself has failed. */
  readonly failures: number;
  /** The number of consecutive attempts in which no member had the content. */
  readonly misses: number;
  /** When to retry, on the monotonic clock. */
  readonly retryAtMs: number;
  readonly error: StepError;
  /**
   * Whether the failure happened during reconciliation. False if it happened in a rollout step, in
   * which case the coordinator reports it instead.
   */
  readonly isFromReconciliation: boolean;
}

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

export function shouldAlert({ isFromReconciliation, misses }: Failure): boolean {
  return isFromReconciliation && (misses === 0 || misses >= missesBeforeAlert);
}
