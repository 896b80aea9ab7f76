import { assertThat } from '../host/assert.js';
import { drainsForStop } from '../node-plan/actions.js';
import { isIdle, type StopFacts } from '../node-plan/facts.js';
import type { Spec, SpecOf, VersionSpec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import type { ChangeContext } from '../switching/change-driver.js';
import type { TaskRunner } from './task-runner.js';
import type { Workings } from './workings.js';

/** The changes that a node makes to one resource without a rollout. */
export class OwnChanges {
  readonly #workings: Workings;
  /** The last stop that its coordinator has sent to this node. */
  #announced: { readonly id: string; readonly atMs: number } | undefined;
  /** The last stop that this agent has tried to carry out. */
  #tried: { readonly id: string; readonly progress: 'tried' | 'done' } | undefined;

  constructor(workings: Workings) {
    this.#workings = workings;
  }

  /** Runs one step of reconciling to a committed spec, and resolves to whether it succeeded. */
  reconcile(
    spec: VersionSpec,
    step: 'prepare' | 'apply',
    { mustOverlap = false } = {},
  ): Promise<boolean> {
    const { executor, journal, changer, verifier } = this.#workings;
    const type = step === 'prepare' ? step : 'change';
    const attempt = executor.attempt(spec);
    return this.#tasks.run({ type, spec, attempt, mustOverlap }, async (change) => {
      const { observed, stateProblem } = executor.facts;
      if (stateProblem !== undefined) throw new StepError(stateProblem);
      // Otherwise, a version that is installed again but doesn't start would count as in place.
      if (observed.isEmpty && journal.actual) await executor.integrity.markEmpty(journal.actual);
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
    const { executor, changer } = this.#workings;
    let error: StepError | undefined;
    await this.#tasks.run({ mustOverlap }, async (change) => {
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
    const { journal, changer } = this.#workings;
    const committed = journal.before?.envelope.commit === undefined ? undefined : journal.before;
    return this.#tasks.run({}, (change) => changer.undo(committed, change));
  }

  /** Stops managing the resource, leaving the installed version in place. */
  forget(spec: SpecOf<'forget'>): Promise<boolean> {
    const { executor, journal, verifier } = this.#workings;
    return this.#tasks.run({}, async () => {
      executor.steps.dropAdmission();
      await journal.forget();
      await verifier.record(spec, 'succeeded', 'forget');
    });
  }

  /** Ends all that the resource runs. */
  async stop(stop: SpecOf<'stop'>): Promise<void> {
    const { executor, host, changer, verifier } = this.#workings;
    const { facts } = executor;
    const { id } = stop;
    const drains = drainsForStop(facts, stop, host.clockMs());
    if (this.#tried?.id !== id) this.#tried = { id, progress: 'tried' };
    await this.#tasks.run({ type: 'empty', attempt: executor.attempt(stop) }, async (change) => {
      await changer.stop(change, { drains }).catch(async (error) => {
        await verifier.record(stop, 'failed', stepError(error).message);
        throw error;
      });
      this.#tried = { id, progress: 'done' };
      if (facts.observed.isEmpty) return;
      host.log.info(`${executor.name}: stopped`);
      await verifier.record(stop, 'succeeded', 'stop');
    });
  }

  noteAnnounced({ id }: SpecOf<'stop'>): void {
    if (this.#announced?.id !== id) this.#announced = { id, atMs: this.#workings.host.nowMs() };
  }

  factsAbout(stop: Spec | undefined): StopFacts {
    const ifCurrent = <Note extends { readonly id: string }>(note: Note | undefined) =>
      note?.id === stop?.id ? note : undefined;
    return {
      announcedMs: ifCurrent(this.#announced)?.atMs,
      progress: ifCurrent(this.#tried)?.progress ?? 'untried',
    };
  }

  /** Drains the service, then calls `work` to delete the installed version. */
  async uninstall(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const { executor, changer } = this.#workings;
    const { stateProblem } = executor.facts;
    if (stateProblem !== undefined) throw new StepError(stateProblem);
    const removal = (change: ChangeContext) => {
      executor.steps.dropAdmission();
      return changer.uninstall(change, work);
    };
    await this.#tasks.runOrThrow(removal, { type: 'empty' });
  }

  get #tasks(): TaskRunner {
    const { executor, tasks } = this.#workings;
    assertThat(isIdle(executor.facts), `${executor.name} is idle when the node changes it`);
    return tasks;
  }
}
