import type { LeaseHolder } from '@tserf/agent/plugin';
import { clipReason } from '../protocol/limits.js';
import type { Outcome } from '../protocol/progress.js';

/** Ends a rollout early. The message is for the operator. */
export class RolloutError extends Error {
  override readonly name = 'RolloutError';
  readonly outcome: Outcome;

  constructor(result: Outcome['result'], code: Outcome['code'], reason: string) {
    super(reason);
    this.outcome = { result, code, reason: clipReason(reason) };
  }
}

/** Another rollout holds a lease, so this one has not started. */
export class LeaseHeldError extends Error {
  override readonly name = 'LeaseHeldError';
  readonly holder: LeaseHolder;

  constructor(holder: LeaseHolder) {
    super(`${holder.description} holds the lease`);
    this.holder = holder;
  }
}
