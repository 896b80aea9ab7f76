import type { Spec, SpecOf, VersionSpec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import type { Workings } from './workings.js';

/** A node that gets a stop this soon is in contact, although its announcement was lost or overtaken. */
const freshMs = 10_000;

/** The changes that a node makes to one resource without a rollout. The executor must be idle. */
export class OwnChanges {
  /** The ID of the last stop that its coordinator has sent to this node. */
  announcedId: string | undefined;
  readonly #workings: Workings;
  /** The ID of the last stop that this agent has carried out. */
  #stopId: string | undefined;
  /** The same for the last one that it has tried to carry out. */
  #attemptedId: string | undefined;

  constructor(workings: Workings) {
    this.#workings = workings;
  }

  /** Runs one step of reconciling to a committed spec, and resolves to whether it succeeded. */
  reconcile(
    spec: VersionSpec,
    step: 'prepare' | 'apply',
    { mustOverlap = false } = {},
  ): Promise<boolean> {
    const { executor, changer, tasks, verifier } = this.#workings;
    const options = { spec, attempt: executor.attempt(spec), isPreparing: step === 'prepare' };
    return tasks.run({ ...options, mustOverlap }, async (change) => {
      const { actual, condition, integrity, stateProblem } = executor;
      if (stateProblem !== undefined) throw new StepError(stateProblem);
      // Otherwise, a version that is installed again but doesn't start would count as in place.
      if (condition.isEmpty && actual !== undefined) await integrity.markEmpty(actual);
      await executor.throwIfRefused(spec, change.resource);
      if (step === 'prepare') return changer.prepare(spec, change);
      await executor.applyIfNeeded(spec, change);
      await verifier.record(spec, 'succeeded');
    });
  }

  /**
   * Reapplies the current spec when the resource is stale, meaning that applying the spec now would
   * give a different result. Resolves to the error, if any.
   */
  async refresh(actual: VersionSpec, { mustOverlap = false } = {}): Promise<StepError | undefined> {
    const { executor, changer, tasks } = this.#workings;
    let error: StepError | undefined;
    await tasks.run({ mustOverlap }, async (change) => {
      try {
        await executor.throwIfRefused(actual, change.resource);
        await changer.apply(actual, change);
      } catch (cause) {
        error = stepError(cause);
        throw error;
      }
    });
    return error;
  }

  /** Records that a committed spec has the installed version. */
  markCommitted(spec: VersionSpec): Promise<void> {
    return this.#workings.journal.markCommitted(spec);
  }

  /** Undoes an installed version that was never committed. */
  discard(): Promise<boolean> {
    const { journal, changer, tasks } = this.#workings;
    const committed = journal.before?.envelope.commit === undefined ? undefined : journal.before;
    return tasks.run({}, (change) => changer.undo(committed, change));
  }

  /** Stops managing the resource, leaving the installed version in place. */
  forget(spec: SpecOf<'forget'>): Promise<boolean> {
    const { executor, journal, tasks, verifier } = this.#workings;
    return tasks.run({}, async () => {
      executor.steps.dropAdmission();
      await journal.forget();
      await verifier.record(spec, 'succeeded', 'forget');
    });
  }

  /**
   * Ends all that the resource runs. A node that hears of the stop late doesn't drain first,
   * because the operator may already be relying on the stop.
   */
  async stop(stop: SpecOf<'stop'>): Promise<void> {
    const { executor, host, changer, tasks, verifier } = this.#workings;
    const wasRunning = !executor.condition.isEmpty;
    const isFresh = Math.abs(host.clockMs() - stop.atMs) < freshMs;
    const drains = stop.id === this.announcedId || isFresh || this.hasCarriedOut(stop);
    this.#attemptedId = stop.id;
    const stopping = tasks.run({ attempt: executor.attempt(stop) }, async (change) => {
      await changer.stop(change, { drains }).catch(async (error) => {
        await verifier.record(stop, 'failed', stepError(error).message);
        throw error;
      });
      this.#stopId = stop.id;
      if (!wasRunning) return;
      host.log.info(`${executor.name}: stopped`);
      await verifier.record(stop, 'succeeded', 'stop');
    });
    executor.condition.isEmptying = true;
    await stopping;
  }

  /** Whether a stop has come from its coordinator, and this node has yet to act on it. */
  isJustAnnounced(stop: Spec | undefined): boolean {
    return stop !== undefined && stop.id === this.announcedId && stop.id !== this.#attemptedId;
  }

  hasCarriedOut(stop: Spec | undefined): boolean {
    return stop !== undefined && stop.id === this.#stopId;
  }

  /** Drains the service, then calls `work` to delete the installed version. */
  async uninstall(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const { executor, changer, tasks } = this.#workings;
    if (executor.stateProblem !== undefined) throw new StepError(executor.stateProblem);
    await tasks.runOrThrow(async (change) => {
      executor.steps.dropAdmission();
      executor.condition.isEmptying = true;
      await this.#workings.publish();
      return changer.uninstall(change, work);
    });
  }
}
