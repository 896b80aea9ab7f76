import type { Impact } from '../protocol/impact.js';
import type { HaltResult } from '../protocol/messages.js';
import { StepError } from '../resource/resource.js';
import { haltCause } from './change-machine.js';

/** Thrown when a change failed and the previous version is healthy again. */
export class RestoredError extends StepError {
  override readonly name = 'RestoredError';
}

/** Thrown when a change was stopped because its rollout no longer wants it. */
export class HaltedError extends StepError {
  override readonly name = 'HaltedError';
  readonly result: HaltResult;

  constructor(result: HaltResult, reason = haltCause.message) {
    super(reason);
    this.result = result;
  }
}

/** Thrown instead of starting a change that the coordinator has to decide again. It is not a failure. */
export class DeclinedError extends StepError {
  override readonly name = 'DeclinedError';
  readonly impact: Impact;

  constructor(reason: string, impact: Impact) {
    super(reason);
    this.impact = impact;
  }
}
