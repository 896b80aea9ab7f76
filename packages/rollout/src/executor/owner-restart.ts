// See docs/internals/protocol/rollouts.md, "Restarting the owner".

import type { StepName } from '../protocol/messages.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { DeclinedError, RestoredError } from './change-errors.js';

/** The resource that an auxiliary resource belongs to. */
export interface Owner {
  /** If the restart fails, the owner returns to its previous settings before this rejects. */
  restart(): Promise<void>;
  /** Describes how the owner has failed after its restart. */
  failure(): Promise<StepError>;
}

/**
 * Performs a step of a spec with `restartsOwner`, so that the auxiliary resource and its owner
 * change together.
 *
 * @param perform Performs a step on the auxiliary resource alone.
 * @param signal Aborted when the plugin stops.
 */
export async function performWithOwner(
  step: StepName,
  perform: (step: StepName) => Promise<void>,
  owner: Owner,
  signal: AbortSignal,
): Promise<void> {
  if (step === 'revert') {
    const failure = await owner.failure();
    await perform('undo');
    throw await restartAfter(failure, owner);
  }
  await perform(step);
  if (step === 'undo') return owner.restart();
  try {
    await owner.restart();
  } catch (error) {
    // If the plugin is stopping, the coordinator sends the step again.
    signal.throwIfAborted();
    await perform('undo');
    throw error;
  }
}

/** Restarts an owner that has become unhealthy, and returns the error to report. */
async function restartAfter({ message, output }: StepError, owner: Owner): Promise<StepError> {
  try {
    await owner.restart();
    return new RestoredError(`${message} (restarted without the change)`, output);
  } catch (error) {
    if (error instanceof DeclinedError) return error;
    return new StepError(
      `${message} (undoing it also failed: ${stepError(error).message})`,
      output,
    );
  }
}
