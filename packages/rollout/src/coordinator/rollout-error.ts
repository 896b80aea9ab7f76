import type { LeaseHolder } from '@tserf/agent/experimental';
import { clipReason } from '../protocol/limits.js';
import type { Outcome } from '../protocol/progress.js';

/** Aborts a rollout. The message is shown to the operator. */
export class RolloutError extends Error {
  override readonly name = 'RolloutError';
  readonly outcome: Outcome;

  constructor(result: Outcome['result'], code: Outcome['code'], reason: string) {
    super(reason);
    this.outcome = { result, code, reason: clipReason(reason) };
  }
}

/** Thrown when a rollout cannot start because another one holds a lease. */
export class LeaseHeldError extends Error {
  override readonly name = 'LeaseHeldError';
  readonly holder: LeaseHolder;

  constructor(holder: LeaseHolder) {
    super(`${holder.description} holds the lease`);
    this.holder = holder;
  }
}
