// See docs/internals/protocol/rollouts.md, "Restarting the owner".

import type { RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { type Facts, has, installedOf } from '../node-plan/facts.js';
import type { StepName } from '../protocol/messages.js';
import type { VersionSpec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import type { ChangeContext } from '../switching/change-driver.js';
import { DeclinedError, RestoredError } from '../switching/change-errors.js';
import type { ChangeJournal } from '../switching/journal.js';
import type { ResourceChanger } from '../switching/resource-changer.js';
import { lateFailure } from './step-errors.js';
import type { TaskRunner } from './task-runner.js';

interface OwnerParts {
  readonly host: RolloutHost;
  readonly journal: ChangeJournal;
  readonly changer: ResourceChanger;
  readonly tasks: TaskRunner;
  readonly executor: {
    readonly name: string;
    readonly facts: Facts;
    throwIfRefused(version: VersionSpec, resource: ManagedResource): Promise<void>;
  };
}

/** Lets one step of an auxiliary resource restart its owner's installed version, if there is one. */
export class Owner {
  readonly #parts: OwnerParts;
  readonly #step: ChangeContext;
  readonly #failure: string | undefined;

  /** @param failure What the coordinator has observed, if the step is `revert`. */
  constructor(parts: OwnerParts, step: ChangeContext, failure: string | undefined) {
    this.#parts = parts;
    this.#step = step;
    this.#failure = failure;
  }

  /** If the restart fails, the owner returns to its previous settings before this rejects. */
  restart(): Promise<void> {
    return this.#run({ isGoingBack: false }, async (installed, change) => {
      // A step that is sent again after a crash may have restarted it already.
      if (this.#works(installed) && this.#parts.journal.awaits(change.rollout)) return;
      await this.#apply(installed, change);
    });
  }

  /** Returns to the settings from before the restart. */
  restore(): Promise<void> {
    const { journal, changer } = this.#parts;
    return this.#run({ isGoingBack: true }, async (installed, change) => {
      if (journal.awaits(change.rollout)) return changer.undo(installed, change);
      // A restart that has failed was never confirmed, so the earlier settings are still on record.
      if (!this.#works(installed)) await changer.undo(installed, change);
      if (this.#works(installed) && (await change.resource.isStale?.(installed)) === false) return;
      await this.#apply(installed, change);
    });
  }

  /** Describes how the owner has failed after its restart. */
  failure(): Promise<StepError> {
    return lateFailure(this.#parts.host, this.#parts.executor.name, this.#failure);
  }

  /** Runs a task of the owner on behalf of the step. */
  async #run(
    options: { readonly isGoingBack: boolean },
    work: (installed: VersionSpec, change: ChangeContext) => Promise<void>,
  ): Promise<void> {
    const { host, journal, tasks, executor } = this.#parts;
    while (tasks.current !== undefined && !host.signal.aborted) await tasks.last;
    if (journal.problem !== undefined) throw new StepError(journal.problem);
    const { facts } = executor;
    const installed = installedOf(facts);
    // An owner that is about to be stopped gets the change with its next start.
    if (installed === undefined || facts.specs.stop !== undefined) return;
    const { enter, remark, signal, mustOverlap, rollout } = this.#step;
    const attempt =
      this.#step.attempt?.step === 'apply'
        ? { ...this.#step.attempt, auxiliary: rollout?.resource }
        : undefined;
    const inherited = {
      enter,
      signal,
      mustOverlap,
      rollout,
      attempt,
      isReconciling: false,
      ...(remark && { remark }),
    };
    await tasks.runOrThrow((own) => work(installed, { ...own, ...inherited }), options);
  }

  #works(installed: VersionSpec): boolean {
    const { facts } = this.#parts.executor;
    return has(facts, installed) && !facts.isUnhealthy;
  }

  async #apply(installed: VersionSpec, change: ChangeContext): Promise<void> {
    await this.#parts.executor.throwIfRefused(installed, change.resource);
    await this.#parts.changer.apply(installed, change);
  }
}

type OwnerSteps = Pick<Owner, 'restart' | 'restore' | 'failure'>;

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
  owner: OwnerSteps,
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
  owner: OwnerSteps,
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
async function restartAfter({ message, output }: StepError, owner: OwnerSteps): Promise<StepError> {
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
