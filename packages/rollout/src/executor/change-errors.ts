import type { HaltResult } from '../protocol/messages.js';
import { StepError } from '../resource/resource.js';

/** Thrown when a change failed and the previous version is healthy again. */
export class RestoredError extends StepError {
  override readonly name = 'RestoredError';
}

/** Thrown when a change was stopped because its rollout no longer wants it. */
export class HaltedError extends StepError {
  override readonly name = 'HaltedError';
  readonly result: HaltResult;

  constructor(result: HaltResult, reason = 'the change was stopped') {
    super(reason);
    this.result = result;
  }
}
