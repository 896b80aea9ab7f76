// See docs/internals/protocol/rollouts.md, "Restarting the owner".

import type { StepName } from '../protocol/messages.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { DeclinedError, RestoredError } from '../switching/change-errors.js';

/** The resource that an auxiliary resource belongs to. */
export interface Owner {
  /** If the restart fails, the owner returns to its previous settings before this rejects. */
  restart(): Promise<void>;
  /** Returns to the settings from before the restart. */
  restore(): Promise<void>;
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
  if (step === 'undo') return restoreOrRedo(perform, owner, signal);
  return undoIfFailed(owner.restart(), perform, signal);
}

/** Ends an `apply` step, whose auxiliary resource has already changed, with its owner's restart. */
export async function undoIfFailed(
  restarting: Promise<void>,
  perform: (step: StepName) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  try {
    await restarting;
  } catch (error) {
    // If the plugin is stopping, the step goes on at its next start.
    signal.throwIfAborted();
    await perform('undo');
    throw error;
  }
}

/** An owner that no longer works without the change, as with a revoked password, gets it again. */
async function restoreOrRedo(
  perform: (step: StepName) => Promise<void>,
  owner: Owner,
  signal: AbortSignal,
): Promise<void> {
  try {
    await owner.restore();
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof DeclinedError || error instanceof RestoredError) throw error;
    await perform('apply');
    await owner.restart();
    const { message, output } = stepError(error);
    throw new RestoredError(`${message}; it runs with the change again`, output);
  }
}

/** Restarts an owner that has become unhealthy, and returns the error to report. */
async function restartAfter({ message, output }: StepError, owner: Owner): Promise<StepError> {
  try {
    await owner.restore();
    return new RestoredError(`${message} (restarted without the change)`, output);
  } catch (error) {
    if (error instanceof DeclinedError) return error;
    return new StepError(
      `${message} (undoing it also failed: ${stepError(error).message})`,
      output,
    );
  }
}
