import { reasonOf } from '@tserf/agent/experimental';
import { orTimeout, type RolloutHost } from '../host/host.js';
import { ownerOf, restartedOwner } from '../protocol/auxiliary.js';
import type { Impact } from '../protocol/impact.js';
import type { HaltType, MessageInput, MessageReply, StepName } from '../protocol/messages.js';
import {
  hasVersion,
  isSame,
  type RolloutSpec,
  type Spec,
  type SpecOf,
  type VersionSpec,
} from '../protocol/spec.js';
import { ContentUnavailableError, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import type { ChangeContext } from '../switching/change-driver.js';
import { DeclinedError, HaltedError } from '../switching/change-errors.js';
import { type Change, hasTraffic, type Mandate } from '../switching/change-machine.js';
import { type Attempt, ChangeJournal } from '../switching/journal.js';
import { foreseeImpact, type WaitingStep } from '../switching/overlap.js';
import { ResourceChanger } from '../switching/resource-changer.js';
import { Admission, type Aftermath, outcomeOf } from './admission.js';
import { Backoff, type Failure } from './backoff.js';
import { Condition, type ConditionParts } from './condition.js';
import type { ExecutorFiles } from './executor-files.js';
import { Integrity } from './integrity.js';
import { hasEnded, mandateOf } from './mandate.js';
import { migrate, recoveredOutcome } from './migrate.js';
import { Owner, performWithOwner, undoIfFailed } from './owner-restart.js';
import { lateFailure, throwIfRefused } from './step-errors.js';
import { stepOf, type Task, TaskRunner } from './task-runner.js';

/** How long to delay the reply to `poll` while a step is running. */
const pollWaitMs = 500;

export interface ExecutorParts extends ConditionParts {
  readonly files: ExecutorFiles;
  open(resource: string): Executor;
  /** Derives this plugin's services and the `drain` tag from the state of all executors. */
  publish(): Promise<void>;
}

/**
 * Runs the steps of rollouts and reconciliations for one resource on this node, one at a time. Once
 * started, a change is either completed or rolled back.
 */
export class Executor {
  readonly name: string;
  readonly condition: Condition;
  readonly integrity: Integrity;
  readonly backoff = new Backoff();
  /** Why the reconciliation has not started yet. */
  waitingFor: string | undefined;
  readonly #parts: ExecutorParts;
  readonly #host: RolloutHost;
  readonly #journal: ChangeJournal;
  readonly #changer: ResourceChanger;
  readonly #tasks: TaskRunner;
  #admission: Admission | undefined;
  /** The ID of the last stop that this agent has carried out. */
  #stopId: string | undefined;

  constructor(name: string, parts: ExecutorParts) {
    this.name = name;
    this.#parts = parts;
    this.#host = parts.host;
    const { journals, markers, admissions, integrity } = parts.files;
    this.#journal = new ChangeJournal(name, journals.file(name), markers.file(name));
    this.#changer = new ResourceChanger({
      name,
      host: parts.host,
      journal: this.#journal,
      mandateFor: (change) => this.#mandateFor(change),
      isDesired: (spec) => isSame(spec, this.desired),
      shouldBeStopped: () => this.stop !== undefined,
    });
    this.#admission = Admission.restore(parts.host, admissions.file(name));
    this.integrity = new Integrity(name, parts.host, integrity.file(name), () =>
      this.condition.activity === 'idle' ? this.actual : undefined,
    );
    this.condition = new Condition(name, parts, this.#journal, this.#changer, this.integrity);
    this.#tasks = new TaskRunner(name, {
      host: parts.host,
      journal: this.#journal,
      changer: this.#changer,
      condition: this.condition,
      integrity: this.integrity,
      publish: () => parts.publish(),
      settle: (task, error) => this.#settle(task, error),
      hasEnded: (rollout) => hasEnded(rollout, parts.open(rollout.resource)),
      prune: () => this.#prune(),
    });
  }

  /**
   * Resumes a change that was interrupted by an agent restart. If the shutdown was unclean, also
   * verifies the installed version afterward.
   */
  start(): void {
    this.#recoverMigration();
    this.#resume();
    void this.#tasks.last.then(() => this.integrity.open());
  }

  /**
   * Records the outcome of an interrupted migration. Unlike a change, a migration is never resumed
   * or retried.
   */
  #recoverMigration(): void {
    const admission = this.#admission;
    if (admission === undefined || admission.outcomeOf('migrate') !== undefined) return;
    const outcome = recoveredOutcome(admission.spec, this.#parts.store.migrations);
    if (outcome !== undefined) void admission.record('migrate', outcome);
  }

  #resume(): void {
    const { pending, attempt } = this.#journal;
    if (pending === undefined) return;
    if (attempt?.auxiliary === undefined) this.#resumeOwn(pending, attempt);
    else this.#resumeAsOwner(pending, attempt, attempt.auxiliary);
    if (pending.mode === 'in-place') this.condition.activity = 'switching';
  }

  #resumeOwn(pending: Change, attempt: Attempt | undefined): void {
    const spec = [...this.specs, this.#admission?.spec, this.desired].find(
      (each) => each?.id === attempt?.specId,
    );
    void this.#tasks.run({ spec, attempt }, async (change) => {
      await this.#changer.resume(pending, change);
      if (spec !== undefined && attempt?.step !== 'undo')
        await this.#parts.verifier.record(spec, 'succeeded');
    });
  }

  /** The auxiliary resource's step gets the outcome. Sending it again would restart this one twice. */
  #resumeAsOwner(pending: Change, attempt: Attempt, auxiliaryName: string): void {
    const restarting = this.#tasks.runOrThrow((change) =>
      this.#changer.resume(pending, { ...change, attempt }),
    );
    // The task logs its own failure.
    restarting.catch(reasonOf);
    const restart = this.#tasks.current;
    const auxiliary = this.#parts.open(auxiliaryName);
    const spec = auxiliary.admission?.spec;
    if (spec?.id !== attempt.specId || auxiliary.isRunning) return;
    void auxiliary.#tasks.run({ spec, attempt }, (change) =>
      undoIfFailed(restarting, auxiliary.#alone(spec, change), this.#host.signal),
    );
    auxiliary.#tasks.current?.aborter.signal.addEventListener('abort', () =>
      restart?.aborter.abort(),
    );
  }

  /** See `TaskRunner.tidyUp`. */
  tidyUp(): void {
    this.#tasks.tidyUp();
  }

  /**
   * Describes an unreadable record that this resource depends on. Until it is restored, the node
   * leaves the installed version as it is.
   */
  get stateProblem(): string | undefined {
    const { store } = this.#parts;
    return this.#journal.problem ?? store.migrations.problem(this.name) ?? store.problem;
  }

  get actual(): VersionSpec | undefined {
    return this.#journal.actual;
  }

  /**
   * The spec that a restart would activate. Undefined if there is no version, or its files are
   * gone.
   */
  get installed(): VersionSpec | undefined {
    return this.condition.isEmpty ? undefined : this.actual;
  }

  get desired(): VersionSpec | undefined {
    return this.#parts.store.desiredFor(this.#host.self, this.name);
  }

  /** The newest committed spec for this node. Unlike `desired`, it may have any action. */
  get latest(): Spec | undefined {
    return this.#parts.store.latestFor(this.#host.self, this.name);
  }

  /** The spec because of which the resource is no longer managed on this node, if any. */
  get forgetting(): SpecOf<'forget'> | undefined {
    return this.#parts.store.forgetFor(this.#host.self, this.name);
  }

  /** See `Condition.stop`. */
  get stop(): SpecOf<'stop'> | undefined {
    return this.condition.stop;
  }

  /** Whether the resource should be stopped, and is. */
  get hasStopped(): boolean {
    return this.#stopId !== undefined && this.#stopId === this.stop?.id && this.condition.isEmpty;
  }

  /** The version that a rollout's spec leads to on this node, if any. */
  versionFor(spec: RolloutSpec): VersionSpec | undefined {
    if (spec.type === 'start') return this.desired;
    return spec.type === 'restart' ? this.installed : spec;
  }

  get admission(): Admission | undefined {
    return this.#admission;
  }

  /** The specs whose content this node needs, in addition to the desired state. */
  get specs(): readonly VersionSpec[] {
    const admitted = this.#admission?.spec;
    return [...this.#journal.specs, ...(hasVersion(admitted) ? [admitted] : [])];
  }

  get isRunning(): boolean {
    return this.#tasks.current !== undefined;
  }

  get isMigrating(): boolean {
    return this.#tasks.current?.attempt?.step === 'migrate';
  }

  /** Whether visitors would get a release whose rollout has neither committed it nor holds the lease. */
  get isUnleased(): boolean {
    const { pending, confirmation } = this.#journal;
    if (pending?.course.reason === 'abandonment') return pending.phase === 'verify';
    if (pending !== undefined)
      return (
        (pending.mode === 'in-place' || hasTraffic(pending)) &&
        !['granted', 'doubtful'].includes(this.#mandateFor(pending))
      );
    if (confirmation?.due !== 'after-rollout' || !this.#hasRelease) return false;
    const executor = this.#parts.open(confirmation.rollout.resource);
    return !hasEnded(confirmation.rollout, executor) && !executor.admission?.isLeased;
  }

  /** What the running task is doing. */
  get phase(): string | undefined {
    return this.#tasks.current && (this.#tasks.current.phase ?? 'changing');
  }

  /**
   * Whether this node has the spec's version installed. False if the version's files were deleted,
   * or were damaged by an unclean shutdown, if a rollback could not start it, or if the journal is
   * outdated.
   */
  has(spec: VersionSpec | undefined): boolean {
    if (this.#journal.isOutdated || this.#journal.startFailure !== undefined) return false;
    const needsRepair = this.integrity.findingFor(this.actual)?.needsRepair ?? false;
    return isSame(this.actual, spec) && !this.condition.isEmpty && !needsRepair;
  }

  /** Why the desired version or the stop failed on this node. Undefined once it is in effect. */
  get failure(): Failure | undefined {
    const { desired, stop } = this;
    if (stop !== undefined) return this.hasStopped ? undefined : this.backoff.failureOf(stop.id);
    return this.has(desired) ? undefined : this.backoff.failureOf(desired?.id);
  }

  /** The error of `failure`, or of an attempt that is still being undone, which can take minutes. */
  get lastError(): Pick<StepError, 'message' | 'output'> | undefined {
    const { pending, attempt } = this.#journal;
    const isOwn = attempt?.step === undefined && !this.has(this.desired);
    return isOwn && pending?.course.reason === 'failure'
      ? pending.course.cause
      : this.failure?.error;
  }

  /** Whether the node has nothing to serve, and is installing a version. */
  get isBuilding(): boolean {
    const isGoingBack = this.#journal.pending?.course.direction === 'back';
    const { isEmpty, isEmptying, stop } = this.condition;
    return isEmpty && this.isRunning && !isEmptying && !isGoingBack && stop === undefined;
  }

  /** Describes `lastError` for the operator. */
  get failureText(): string | undefined {
    return this.#withRemedy(this.lastError)?.message;
  }

  /** Records a rollout whose spec this node has accepted, replacing the previous one. */
  async admit(spec: RolloutSpec): Promise<void> {
    this.abortPreparation();
    // The earlier rollout has lost its lease, so no one can cancel it anymore.
    const running = this.#tasks.current?.spec;
    if (hasVersion(spec) && !(hasVersion(running) && isSame(spec, running)))
      this.#haltTask('halt-unless-serving');
    const file = this.#parts.files.admissions.file(this.name);
    this.#admission = new Admission(this.#host, file, spec);
    await this.#admission.save();
  }

  abortPreparation(): void {
    if (this.#tasks.current?.isPreparing) this.#tasks.current.aborter.abort();
  }

  /** Marks the admitted rollout as finished on this node. */
  async finishRollout(): Promise<void> {
    if (this.#tasks.current?.attempt?.step !== undefined) this.abortPreparation();
    await this.#admission?.finish();
  }

  /** Stops the `apply` step of the admitted rollout and goes back, or keeps it from starting. */
  async halt(type: HaltType): Promise<void> {
    const admission = this.#admission;
    if (admission === undefined || admission.outcomeOf('apply') !== undefined) return;
    const { id } = admission.spec;
    if (this.#taskOf(id, 'apply') !== undefined) this.#haltTask(type);
    else if (!this.#journal.specs.some((spec) => spec.id === id))
      await admission.record('apply', outcomeOf(new HaltedError('untouched')));
  }

  /** Predicts what applying a spec, or going back from it, would do to the service. */
  async impactOf(
    spec: RolloutSpec,
    { isGoingBack, waiting }: { isGoingBack?: boolean; waiting?: WaitingStep | undefined } = {},
  ): Promise<Impact> {
    const owner = this.#restartedOwner(spec);
    if (owner !== undefined) return foreseeImpact(this.#host, owner.name, owner.installed, waiting);
    const previous = this.actual?.id === spec.id ? this.#journal.before : this.actual;
    const back = this.stop === undefined ? previous : undefined;
    const version = isGoingBack ? back : this.versionFor(spec);
    return foreseeImpact(this.#host, this.name, version, waiting);
  }

  /** Starts an authorized step of the admitted rollout, unless it has already run. */
  startStep(spec: RolloutSpec, message: MessageInput<'step'>): 'started' | 'busy' {
    const { step, sources, failure, mustOverlap } = message;
    this.#admission?.noteContact();
    if (this.#admission?.outcomeOf(step) || this.#taskOf(spec.id, step)) return 'started';
    const isPreparing = step === 'prepare';
    const owner = isPreparing ? undefined : this.#restartedOwner(spec);
    const isChanging = (owner ?? this).condition.availability === 'changing';
    if (this.isRunning || owner?.isRunning || (!isPreparing && isChanging)) return 'busy';
    const attempt = this.#attempt(spec, step);
    this.#admission?.declined.delete(step);
    const isGoingBack = step === 'undo' || step === 'revert';
    const options = { spec, attempt, isPreparing, isGoingBack, sources, mustOverlap };
    void this.#tasks.run(options, (change) => {
      if (owner === undefined) return this.#perform(step, spec, change, failure);
      const perform = this.#alone(spec, change);
      return performWithOwner(step, perform, owner.#asOwner(change, failure), this.#host.signal);
    });
    return 'started';
  }

  async poll(rollout: string, step: StepName): Promise<MessageReply<'poll'>> {
    if (this.#admission?.spec.id === rollout) this.#admission.noteContact();
    const running = this.#taskOf(rollout, step);
    if (running !== undefined) await orTimeout(this.#host, pollWaitMs, running.finished);
    const task = this.#taskOf(rollout, step);
    if (task !== undefined) {
      const affected = this.#affectedBy(task.spec);
      const { isSteady, spare } = affected.#changer;
      const phase = spare.phase ?? task.phase ?? affected.#tasks.current?.phase;
      return { status: 'running', phase, isWatched: isSteady };
    }
    const admission = this.#admission?.spec.id === rollout ? this.#admission : undefined;
    return (
      admission?.outcomeOf(step) ?? {
        status: 'not-started',
        declined: admission?.declined.get(step),
      }
    );
  }

  /**
   * Runs one step of reconciling to a committed spec, and resolves to true if the step succeeded.
   * The executor must be idle.
   */
  reconcile(
    spec: VersionSpec,
    step: 'prepare' | 'apply',
    { mustOverlap = false } = {},
  ): Promise<boolean> {
    const options = { spec, attempt: this.#attempt(spec), isPreparing: step === 'prepare' };
    return this.#tasks.run({ ...options, mustOverlap }, async (change) => {
      // Otherwise, a version that is installed again but doesn't start would count as in place.
      if (this.condition.isEmpty && this.actual !== undefined)
        await this.integrity.markEmpty(this.actual);
      await this.#perform(step, spec, change);
    });
  }

  /**
   * Reapplies the current spec when the resource is stale, meaning that applying the spec now would
   * give a different result. Resolves to the error, if any. The executor must be idle.
   */
  async refresh(actual: VersionSpec, { mustOverlap = false } = {}): Promise<StepError | undefined> {
    let error: StepError | undefined;
    await this.#tasks.run({ mustOverlap }, (change) =>
      this.#changer.apply(actual, change).catch((cause) => {
        error = stepError(cause);
        throw error;
      }),
    );
    return error;
  }

  /** Records that a committed spec has the installed version. The executor must be idle. */
  markCommitted(spec: VersionSpec): Promise<void> {
    return this.#journal.markCommitted(spec);
  }

  /** Undoes an installed version that was never committed. The executor must be idle. */
  discard(): Promise<boolean> {
    const { before } = this.#journal;
    const committed = before?.envelope.commit === undefined ? undefined : before;
    return this.#tasks.run({}, (change) => this.#changer.undo(committed, change));
  }

  /**
   * Stops managing the resource, leaving the installed version in place. The executor must be idle.
   */
  forget(spec: Spec): Promise<boolean> {
    return this.#tasks.run({}, async () => {
      this.#admission = undefined;
      await this.#journal.forget();
      await this.#parts.verifier.record(spec, 'succeeded', 'forget');
    });
  }

  /** Drains the service, and ends all that the resource runs. The executor must be idle. */
  async carryOutStop(stop: Spec): Promise<void> {
    const wasRunning = !this.condition.isEmpty;
    const stopping = this.#tasks.run({ attempt: this.#attempt(stop) }, async (change) => {
      await this.#changer.stop(change);
      this.#stopId = stop.id;
      if (!wasRunning) return;
      this.#host.log.info(`${this.name}: stopped`);
      await this.#parts.verifier.record(stop, 'succeeded', 'stop');
    });
    this.condition.isEmptying = true;
    await stopping;
  }

  /**
   * Drains the service, then calls `work` to delete the installed version. The executor must be
   * idle.
   */
  async uninstall(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    if (this.stateProblem !== undefined) throw new StepError(this.stateProblem);
    await this.#tasks.runOrThrow(async (change) => {
      this.#admission = undefined;
      this.condition.isEmptying = true;
      await this.#parts.publish();
      return this.#changer.uninstall(change, work);
    });
  }

  /** Call this after aborting the host's signal. Resolves once the executor is idle. */
  async close(): Promise<void> {
    await this.#tasks.last;
    await this.integrity.close();
  }

  /**
   * Returns a function that performs a step of an auxiliary resource without its owner. If that
   * change resumes after a crash, it must not count as the whole step.
   */
  #alone(spec: RolloutSpec, change: ChangeContext): (step: StepName) => Promise<void> {
    return (step) => {
      const { signal } = step === 'undo' ? this.#host : change;
      return this.#perform(step, spec, {
        ...change,
        signal,
        attempt: undefined,
        mustOverlap: false,
      });
    };
  }

  #asOwner(step: ChangeContext, failure: string | undefined): Owner {
    const parts = { journal: this.#journal, changer: this.#changer, tasks: this.#tasks };
    return new Owner({ ...parts, host: this.#host, executor: this }, step, failure);
  }

  async #perform(
    step: StepName,
    spec: RolloutSpec,
    change: ChangeContext,
    failure?: string,
  ): Promise<void> {
    const { verifier } = this.#parts;
    // A change that has already been made can be rolled back with the journal alone.
    const problem =
      step === 'revert' || step === 'undo' ? this.#journal.problem : this.stateProblem;
    if (problem !== undefined) throw new StepError(problem);
    const version = this.versionFor(spec);
    if (version === undefined) throw new StepError('it has no release');
    // A restart, or a rollout that only repaired the installed version, has no other version to
    // roll back to.
    const isFromSpec = this.actual?.id === spec.id;
    switch (step) {
      case 'prepare':
        await throwIfRefused(change.resource, version);
        return this.#changer.prepare(version, change);
      case 'migrate':
        // Prepare again, because the agent may have restarted since the `prepare` step.
        await this.#perform('prepare', spec, change);
        return migrate(spec, change, this.#parts.store.migrations, this.#host.self.name);
      case 'apply':
        await throwIfRefused(change.resource, version);
        if (spec.type === 'restart' || !this.has(version) || !(await this.condition.isIntact())) {
          await this.#changer.apply(version, change);
          await this.integrity.markIntact();
        } else if (change.rollout && hasVersion(spec) && this.#wasDesiredBefore) {
          // An interrupted rollout has made this change, which is now this one's to undo.
          await this.#journal.adopt(spec, change.rollout);
        }
        return verifier.record(spec, 'succeeded');
      case 'revert': {
        const error = await lateFailure(this.#host, this.name, failure);
        if (!isSame(this.actual, version)) throw error;
        return this.#changer.revert(error, isFromSpec ? 'update' : 'restart', change);
      }
      case 'undo':
        if (!isFromSpec && this.stop === undefined) return;
        await this.#changer.undo(isFromSpec ? this.#journal.before : this.actual, change);
        return verifier.record(spec, 'failed', 'undone, because the rollout did not succeed');
    }
  }

  /**
   * Logs a task's outcome, updates the backoff, and records the outcome for the coordinator to
   * poll.
   */
  async #settle(task: Task, error: StepError | undefined): Promise<void> {
    const { spec, attempt } = task;
    const { log } = this.#host;
    const admission = this.#admission;
    const step = attempt?.specId === admission?.spec.id ? attempt?.step : undefined;
    if (error instanceof DeclinedError) {
      log.info(`${this.name}: ${error.message}`);
      if (step !== undefined) admission?.declined.set(step, error.impact);
      return;
    }
    if (error !== undefined) {
      const output = error.output === '' ? [] : error.output.split('\n');
      log.error(`${this.name}: ${error.message}`);
      for (const line of output) log.error(`${this.name}: | ${line}`);
      const now = { desiredId: (this.stop ?? this.desired)?.id, nowMs: this.#host.nowMs() };
      // A halt says nothing about the version, which may have been committed without this node.
      if (attempt !== undefined && !(error instanceof HaltedError))
        this.backoff.record(attempt, error, now);
      if (spec !== undefined) await this.#parts.verifier.record(spec, 'failed', error.message);
    }
    if (step === undefined || admission === undefined) return;
    const waiting = error === undefined ? stepOf(task) : undefined;
    const aftermath = await this.#aftermath(admission.spec, step, waiting);
    const outcome = outcomeOf(this.#withRemedy(error), aftermath);
    // A later admission has taken over the file.
    if (this.#admission === admission)
      await admission.record(step, { ...outcome, remark: task.remark });
  }

  /** Adds the remedy to an error that retrying may never cure. */
  #withRemedy<Failure>(error: Failure): Failure | ContentUnavailableError {
    const { kind } = this.#host;
    // Auxiliary resources have their own commands.
    const isAuxiliary = ownerOf(kind, this.name) !== undefined;
    if (isAuxiliary || !(error instanceof ContentUnavailableError)) return error;
    return new ContentUnavailableError(
      `${error.message}; unless a member that has it comes back, send it again with "tserf ${kind.command}"`,
    );
  }

  /** Never rejects, because the step must get its outcome. */
  async #aftermath(spec: RolloutSpec, step: StepName, waiting?: WaitingStep): Promise<Aftermath> {
    if (step === 'migrate') return {};
    if (step === 'prepare') return { impact: await this.impactOf(spec, { waiting }) };
    const affected = this.#affectedBy(spec);
    const resource = this.#host.resource(affected.name);
    const doubtOf = (error: unknown) => `cannot tell whether the traffic moved: ${reasonOf(error)}`;
    const [impact, leftover] = await Promise.all([
      step === 'apply' ? this.impactOf(spec, { isGoingBack: true }) : undefined,
      resource && affected.#changer.spare.leftover(resource).catch(doubtOf),
    ]);
    return { impact, leftover };
  }

  #mandateFor(change: Change): Mandate {
    const { course } = change;
    if (course.reason !== 'rollout' || !this.#hasRelease) return 'granted';
    return mandateOf(course.rollout, change, this.#parts.open(course.rollout.resource));
  }

  /** False for files, and before the first release. Such changes are completed without the lease. */
  get #hasRelease(): boolean {
    const isAuxiliary = ownerOf(this.#host.kind, this.name) !== undefined;
    const isRelease = !isAuxiliary && this.#host.resource(this.name)?.isEmpty !== undefined;
    return isRelease && this.actual !== undefined;
  }

  get #wasDesiredBefore(): boolean {
    return this.desired !== undefined && isSame(this.#journal.before, this.desired);
  }

  #attempt({ id }: Spec, step?: StepName): Attempt {
    return { specId: id, step, failures: this.backoff.failureOf(id)?.failures ?? 0 };
  }

  #taskOf(rollout: string, step: StepName): Task | undefined {
    const attempt = this.#tasks.current?.attempt;
    return attempt?.specId === rollout && attempt.step === step ? this.#tasks.current : undefined;
  }

  #restartedOwner(spec: Spec | undefined): Executor | undefined {
    const name = spec && restartedOwner(this.#host.kind, spec);
    return name === undefined ? undefined : this.#parts.open(name);
  }

  /** The executor whose service a spec interrupts. */
  #affectedBy(spec: Spec | undefined): Executor {
    return this.#restartedOwner(spec) ?? this;
  }

  #haltTask(type: HaltType): void {
    const task = this.#tasks.current;
    if (task?.attempt?.step !== 'apply') return;
    const { isCostlyToHalt } = this.#affectedBy(task.spec).#changer;
    if (type === 'halt' || !isCostlyToHalt) task.aborter.abort();
  }

  async #prune(): Promise<void> {
    // After a rollback that has not finished, the failed version may still be in use.
    if ((this.stateProblem ?? this.#journal.startFailure) !== undefined) return;
    const resource = this.#host.resource(this.name);
    const { desired } = this;
    if (resource === undefined) return;
    try {
      await resource.prune([...this.#journal.specs, ...(desired ? [desired] : [])]);
    } catch (error) {
      this.#host.log.warn(`${this.name}: cannot delete old versions: ${reasonOf(error)}`);
    }
  }
}
