import { ContentUnavailableError, type StepError } from '../resource/resource.js';

const backoffMs = { first: 60_000, longest: 3_600_000 };

/** Missing content says nothing about the version, and a member that has it may return at any time. */
const missingContentMs = 20_000;

/** Right after a start, a node may not know the members that have the content yet. */
const missesBeforeAlert = 3;

/** Why a spec could not be applied on this node, and when to try again. */
export interface Failure {
  readonly specId: string;
  /** How often the version itself has failed. */
  readonly failures: number;
  /** How often in a row no member had its content. */
  readonly misses: number;
  /** By the monotonic clock. */
  readonly retryAtMs: number;
  readonly error: StepError;
  /** The failure of a rollout's step is reported by its coordinator instead. */
  readonly isFromReconciliation: boolean;
}

/** The state after one more failure: exponential backoff, unless only the content was missing. */
export function afterFailure(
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

export function deservesAlert({ isFromReconciliation, misses }: Failure): boolean {
  return isFromReconciliation && (misses === 0 || misses >= missesBeforeAlert);
}
