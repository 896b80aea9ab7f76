import { inBackground, orTimeout } from '../host/host.js';
import { installedOf } from '../node-plan/facts.js';
import { returnsToStopped } from '../node-plan/goal.js';
import { withRemedy } from '../node-plan/status.js';
import { restartedOwner } from '../protocol/auxiliary.js';
import type { Impact } from '../protocol/impact.js';
import type { HaltType, MessageInput, MessageReply, StepName } from '../protocol/messages.js';
import {
  hasVersion,
  isSame,
  type RolloutSpec,
  type Spec,
  type VersionSpec,
} from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import type { ChangeContext } from '../switching/change-driver.js';
import { DeclinedError, HaltedError } from '../switching/change-errors.js';
import type { Attempt } from '../switching/journal.js';
import { foreseeImpact, type WaitingStep } from '../switching/overlap.js';
import { Admission, type Aftermath, outcomeOf } from './admission.js';
import { migrate, recoveredOutcome } from './migrate.js';
import { performWithOwner, undoIfFailed } from './owner-restart.js';
import { lateFailure } from './step-errors.js';
import { stepOf, type Task } from './task-runner.js';
import type { AffectedExecutor, Workings } from './workings.js';

/** How long to delay the reply to `poll` while a step is running. */
const pollWaitMs = 500;

/** Runs the steps of the rollout that this node has admitted for one resource, each at most once. */
export class RolloutSteps {
  readonly #workings: Workings;
  #admission: Admission | undefined;

  constructor(workings: Workings) {
    const { host, files, executor } = workings;
    this.#workings = workings;
    this.#admission = Admission.restore(host, files.admissions.file(executor.name));
  }

  get admission(): Admission | undefined {
    return this.#admission;
  }

  /** Records a rollout whose spec this node has accepted, replacing the previous one. */
  async admit(spec: RolloutSpec): Promise<void> {
    const { host, files, executor, tasks } = this.#workings;
    this.abortPreparation();
    // The earlier rollout has lost its lease, so no one can cancel it anymore.
    const running = tasks.current?.spec;
    if (hasVersion(spec) && !(hasVersion(running) && isSame(spec, running)))
      this.#haltTask('halt-unless-serving');
    this.#admission = new Admission(host, files.admissions.file(executor.name), spec);
    await this.#admission.save();
  }

  /** Marks the admitted rollout as finished on this node. */
  async finish(): Promise<void> {
    if (this.#workings.tasks.current?.attempt?.step !== undefined) this.abortPreparation();
    await this.#admission?.finish();
  }

  dropAdmission(): void {
    this.#admission = undefined;
  }

  abortPreparation(): void {
    const { current } = this.#workings.tasks;
    if (current?.type === 'prepare') current.aborter.abort();
  }

  /** Starts an authorized step of the admitted rollout, unless it has already run. */
  start(spec: RolloutSpec, message: MessageInput<'step'>): 'started' | 'busy' {
    const { host, executor, tasks } = this.#workings;
    const { step, sources, failure, mustOverlap } = message;
    this.#admission?.noteContact();
    if (this.#admission?.outcomeOf(step) || this.#taskOf(spec.id, step)) return 'started';
    const isPreparing = step === 'prepare';
    const owner = isPreparing ? undefined : this.#restartedOwner(spec);
    const isChanging = (owner ?? executor).condition.availability === 'changing';
    if (executor.isRunning || owner?.isRunning || (!isPreparing && isChanging)) return 'busy';
    const attempt = executor.attempt(spec, step);
    this.#admission?.declined.delete(step);
    const isGoingBack = step === 'undo' || step === 'revert';
    const type = step === 'prepare' || step === 'migrate' ? step : 'change';
    const options = { type, spec, attempt, isGoingBack, sources, mustOverlap } as const;
    const running = tasks.run(options, (change) => {
      if (owner === undefined) return this.#perform(step, spec, change, failure);
      const perform = this.#alone(spec, change);
      return performWithOwner(step, perform, owner.asOwner(change, failure), host.signal);
    });
    inBackground(host, running);
    return 'started';
  }

  async poll(rollout: string, step: StepName): Promise<MessageReply<'poll'>> {
    if (this.#admission?.spec.id === rollout) this.#admission.noteContact();
    const running = this.#taskOf(rollout, step);
    if (running !== undefined) await orTimeout(this.#workings.host, pollWaitMs, running.finished);
    const task = this.#taskOf(rollout, step);
    if (task !== undefined) {
      const { isSteady, sparePhase, taskPhase } = this.#affectedBy(task.spec).switching;
      return {
        status: 'running',
        phase: sparePhase ?? task.phase ?? taskPhase,
        isWatched: isSteady,
      };
    }
    const admission = this.#admission?.spec.id === rollout ? this.#admission : undefined;
    return (
      admission?.outcomeOf(step) ?? {
        status: 'not-started',
        declined: admission?.declined.get(step),
      }
    );
  }

  /** Stops the `apply` step of the admitted rollout and goes back, or keeps it from starting. */
  async halt(type: HaltType): Promise<void> {
    const admission = this.#admission;
    if (admission === undefined || admission.outcomeOf('apply') !== undefined) return;
    const { id } = admission.spec;
    if (this.#taskOf(id, 'apply') !== undefined) this.#haltTask(type);
    else if (!this.#workings.journal.specs.some((spec) => spec.id === id))
      await admission.record('apply', outcomeOf(new HaltedError('untouched')));
  }

  /** Predicts what applying a spec, or going back from it, would do to the service. */
  async impactOf(
    spec: RolloutSpec,
    { isGoingBack, waiting }: { isGoingBack?: boolean; waiting?: WaitingStep | undefined } = {},
  ): Promise<Impact> {
    const { host, executor, journal } = this.#workings;
    const owner = this.#restartedOwner(spec);
    if (owner !== undefined)
      return foreseeImpact(host, owner.name, installedOf(owner.facts), waiting);
    const previous = journal.actual?.id === spec.id ? journal.before : journal.actual;
    const back = returnsToStopped(executor.facts) ? undefined : previous;
    const version = isGoingBack ? back : executor.versionFor(spec);
    return foreseeImpact(host, executor.name, version, waiting);
  }

  /** If a task was a step of this admission, records its outcome for the coordinator to poll. */
  async settle(admission: Admission, task: Task, error: StepError | undefined): Promise<void> {
    const { executor } = this.#workings;
    const step = task.attempt?.specId === admission.spec.id ? task.attempt.step : undefined;
    if (step === undefined) return;
    if (error instanceof DeclinedError) {
      admission.declined.set(step, error.impact);
      return;
    }
    const waiting = error === undefined ? stepOf(task) : undefined;
    const aftermath = await this.#aftermath(admission.spec, step, waiting);
    const outcome = outcomeOf(withRemedy(executor.facts, error), aftermath);
    // A later admission has taken over the file.
    if (this.#admission === admission)
      await admission.record(step, { ...outcome, remark: task.remark });
  }

  /**
   * Records the outcome of an interrupted migration. Unlike a change, a migration is never resumed
   * or retried.
   */
  recoverMigration(): void {
    const admission = this.#admission;
    if (admission === undefined || admission.outcomeOf('migrate') !== undefined) return;
    const outcome = recoveredOutcome(admission.spec, this.#workings.store.migrations);
    if (outcome !== undefined) void admission.record('migrate', outcome);
  }

  /** Resumes an auxiliary resource's step that was interrupted while its owner was restarting. */
  resumeAfterOwner(attempt: Attempt, restarting: Promise<void>, abortRestart: () => void): void {
    const { host, executor, tasks } = this.#workings;
    const spec = this.#admission?.spec;
    if (spec?.id !== attempt.specId || executor.isRunning) return;
    const running = tasks.run({ spec, attempt }, (change) =>
      undoIfFailed(restarting, this.#alone(spec, change), host.signal),
    );
    inBackground(host, running);
    tasks.current?.aborter.signal.addEventListener('abort', abortRestart);
  }

  /**
   * Returns a function that performs a step of an auxiliary resource without its owner. If that
   * change resumes after a crash, it must not count as the whole step.
   */
  #alone(spec: RolloutSpec, change: ChangeContext): (step: StepName) => Promise<void> {
    return (step) => {
      const { signal } = step === 'undo' ? this.#workings.host : change;
      const alone = { ...change, signal, attempt: undefined, mustOverlap: false };
      return this.#perform(step, spec, alone);
    };
  }

  async #perform(
    step: StepName,
    spec: RolloutSpec,
    change: ChangeContext,
    failure?: string,
  ): Promise<void> {
    const { host, executor, store, journal, changer, verifier } = this.#workings;
    // A change that has already been made can be rolled back with the journal alone.
    const isGoingBack = step === 'revert' || step === 'undo';
    const problem = isGoingBack ? journal.problem : executor.facts.stateProblem;
    if (problem !== undefined) throw new StepError(problem);
    const version = executor.versionFor(spec);
    if (version === undefined) throw new StepError('it has no release');
    // A restart, or a rollout that only repaired the installed version, has no other version to
    // roll back to.
    const isFromSpec = journal.actual?.id === spec.id;
    if (!isGoingBack) await executor.throwIfRefused(version, change.resource, spec);
    switch (step) {
      case 'prepare':
        return changer.prepare(version, change);
      case 'migrate':
        // Prepare again, because the agent may have restarted since the `prepare` step. That can
        // take long enough for a stop to arrive.
        await changer.prepare(version, change);
        await executor.throwIfRefused(version, change.resource, spec);
        return migrate(spec, change, store.migrations, host.self.name);
      case 'apply':
        await this.#apply(spec, version, change);
        return verifier.record(spec, 'succeeded');
      case 'revert': {
        const error = await lateFailure(host, executor.name, failure);
        if (!isSame(journal.actual, version)) throw error;
        return changer.revert(error, isFromSpec ? 'update' : 'restart', change);
      }
      case 'undo':
        if (!isFromSpec && !returnsToStopped(executor.facts)) return;
        await changer.undo(isFromSpec ? journal.before : journal.actual, change);
        return verifier.record(spec, 'failed', 'undone, because the rollout did not succeed');
    }
  }

  async #apply(spec: RolloutSpec, version: VersionSpec, change: ChangeContext): Promise<void> {
    const { executor, journal, changer } = this.#workings;
    if (spec.type === 'restart') {
      await changer.apply(version, change);
      return executor.integrity.markIntact();
    }
    if ((await executor.applyIfNeeded(version, change)) || !hasVersion(spec)) return;
    const { desired } = executor.facts.specs;
    // An interrupted rollout has made this change, which is now this one's to undo.
    if (change.rollout && desired !== undefined && isSame(journal.before, desired))
      await journal.adopt(spec, change.rollout);
  }

  /** Never rejects, because the step must get its outcome. */
  async #aftermath(spec: RolloutSpec, step: StepName, waiting?: WaitingStep): Promise<Aftermath> {
    if (step === 'migrate') return {};
    if (step === 'prepare') return { impact: await this.impactOf(spec, { waiting }) };
    const [impact, leftover] = await Promise.all([
      step === 'apply' ? this.impactOf(spec, { isGoingBack: true }) : undefined,
      this.#affectedBy(spec).leftover(),
    ]);
    return { impact, leftover };
  }

  #taskOf(rollout: string, step: StepName): Task | undefined {
    const { current } = this.#workings.tasks;
    const attempt = current?.attempt;
    return attempt?.specId === rollout && attempt.step === step ? current : undefined;
  }

  #restartedOwner(spec: Spec | undefined): AffectedExecutor | undefined {
    const name = spec && restartedOwner(this.#workings.host.kind, spec);
    return name === undefined ? undefined : this.#workings.open(name);
  }

  /** The executor whose service a spec interrupts. */
  #affectedBy(spec: Spec | undefined): AffectedExecutor {
    return this.#restartedOwner(spec) ?? this.#workings.executor;
  }

  #haltTask(type: HaltType): void {
    const task = this.#workings.tasks.current;
    if (task?.attempt?.step !== 'apply') return;
    const { isCostlyToHalt } = this.#affectedBy(task.spec).switching;
    if (type === 'halt' || !isCostlyToHalt) task.aborter.abort();
  }
}
