import { reasonOf } from '@tserf/agent/experimental';
import type { RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { activationRejection } from '../protocol/activation.js';
import { ownerOf } from '../protocol/auxiliary.js';
import type { Rejection } from '../protocol/messages.js';
import { endsStop, startedMsOf, stopsEndedMs } from '../protocol/precedence.js';
import {
  hasVersion,
  isSame,
  type RolloutSpec,
  type Spec,
  type SpecOf,
  type VersionSpec,
} from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import type { ChangeContext } from '../switching/change-driver.js';
import { DeclinedError, HaltedError } from '../switching/change-errors.js';
import { type Change, hasTraffic, type Mandate } from '../switching/change-machine.js';
import { type Attempt, ChangeJournal } from '../switching/journal.js';
import { ResourceChanger } from '../switching/resource-changer.js';
import type { Admission } from './admission.js';
import { Backoff, type Failure } from './backoff.js';
import { Condition, type ConditionParts } from './condition.js';
import type { ExecutorFiles } from './executor-files.js';
import { Integrity } from './integrity.js';
import { hasEnded, mandateOf } from './mandate.js';
import { OwnChanges } from './own-changes.js';
import { Owner } from './owner-restart.js';
import { RolloutSteps } from './rollout-steps.js';
import { withRemedy } from './step-errors.js';
import { type Task, TaskRunner } from './task-runner.js';
import type { Workings } from './workings.js';

export interface ExecutorParts extends ConditionParts {
  readonly files: ExecutorFiles;
  open(resource: string): Executor;
  /** Derives this plugin's services and the `drain` tag from the state of all executors. */
  publish(): Promise<void>;
}

/**
 * One resource on this node: what it has, what it should have, and what it may run. `steps` and `own`
 * change it, one task at a time. Once started, a change is either completed or rolled back.
 */
export class Executor {
  readonly name: string;
  readonly condition: Condition;
  readonly integrity: Integrity;
  readonly backoff = new Backoff();
  /** The changes that a rollout's coordinator asks for. */
  readonly steps: RolloutSteps;
  /** The changes that this node makes by itself. */
  readonly own: OwnChanges;
  /** Why the reconciliation has not started yet. */
  waitingFor: string | undefined;
  readonly #parts: ExecutorParts;
  readonly #host: RolloutHost;
  readonly #journal: ChangeJournal;
  readonly #changer: ResourceChanger;
  readonly #tasks: TaskRunner;

  constructor(name: string, parts: ExecutorParts) {
    this.name = name;
    this.#parts = parts;
    this.#host = parts.host;
    const { journals, markers, integrity } = parts.files;
    this.#journal = new ChangeJournal(name, journals.file(name), markers.file(name));
    this.#changer = new ResourceChanger({
      name,
      host: parts.host,
      journal: this.#journal,
      mandateFor: (change) => this.#mandateFor(change),
      isDesired: (spec) => isSame(spec, this.desired),
      shouldBeStopped: () => this.returnsToStopped,
    });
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
    const workings: Workings = {
      ...parts,
      executor: this,
      journal: this.#journal,
      changer: this.#changer,
      tasks: this.#tasks,
    };
    this.steps = new RolloutSteps(workings);
    this.own = new OwnChanges(workings);
  }

  /**
   * Resumes a change that was interrupted by an agent restart. If the shutdown was unclean, also
   * verifies the installed version afterward.
   */
  start(): void {
    this.steps.recoverMigration();
    this.#resume();
    void this.#tasks.last.then(() => this.integrity.open());
  }

  /** Call this after aborting the host's signal. Resolves once the executor is idle. */
  async close(): Promise<void> {
    await this.#tasks.last;
    await this.integrity.close();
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
    return this.own.hasCarriedOut(this.stop) && this.condition.isEmpty;
  }

  /** See `ServiceDeclaration.startedMs`. A start counts from its admission, unless it fails. */
  get startedMs(): number | undefined {
    const { admission } = this;
    const admitted = admission?.isFinished === false ? [admission.spec] : [];
    return stopsEndedMs([...this.#parts.store.allOf(this.name), ...admitted]);
  }

  /** Whether a stop has ended what ran here, and no version has proven itself since. */
  get wasStopped(): boolean {
    return this.#journal.wasStopped;
  }

  /** Whether a change that fails leaves the resource stopped. It never starts what wasn't running. */
  get returnsToStopped(): boolean {
    return this.stop !== undefined || this.wasStopped;
  }

  /** The version that a rollout's spec leads to on this node, if any. */
  versionFor(spec: RolloutSpec): VersionSpec | undefined {
    if (spec.type === 'start') return this.desired;
    return spec.type === 'restart' ? this.installed : spec;
  }

  get admission(): Admission | undefined {
    return this.steps.admission;
  }

  /** The specs whose content this node needs, in addition to the desired state. */
  get specs(): readonly VersionSpec[] {
    const admitted = this.admission?.spec;
    return [...this.#journal.specs, ...(hasVersion(admitted) ? [admitted] : [])];
  }

  get isRunning(): boolean {
    return this.#tasks.current !== undefined;
  }

  /** Resolves to whether the running task succeeds, or to true if there is none. */
  async taskSucceeds(): Promise<boolean> {
    return this.#tasks.current?.finished ?? true;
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
    const hasSpec = this.#tasks.current?.spec !== undefined;
    return isEmpty && hasSpec && !isEmptying && !isGoingBack && stop === undefined;
  }

  /** Describes `lastError` for the operator. */
  get failureText(): string | undefined {
    return withRemedy(this.#host.kind, this.name, this.lastError)?.message;
  }

  /**
   * Returns why this node must not install or activate a version. See `activationRejection`.
   *
   * @param rollout The rollout that asks, unless the node acts on its own.
   */
  async rejection(version: VersionSpec, rollout?: RolloutSpec): Promise<Rejection | undefined> {
    const { verifier, store } = this.#parts;
    const distrust = await verifier.rejection(version);
    const { stop } = this;
    const specs = [...store.allOf(this.name), ...(rollout ? [rollout] : [])];
    const isStopRecorded = specs.some((spec) => spec.type === 'stop' || startedMsOf(spec));
    return activationRejection(version, {
      distrust,
      unsupported: verifier.unsupported(version),
      running: this.wasStopped ? undefined : this.installed,
      stop: stop && (await verifier.describeStop(stop)),
      endsStop: stop !== undefined && rollout !== undefined && endsStop(rollout, stop),
      hasLostStop: this.wasStopped && !isStopRecorded,
      command: this.#host.kind.command,
    });
  }

  /** Every preparation, migration and change to a version begins with this. */
  async throwIfRefused(version: VersionSpec, resource: ManagedResource, rollout?: RolloutSpec) {
    const refusal =
      (await this.rejection(version, rollout))?.message ?? (await resource.refuses(version));
    if (refusal !== undefined) throw new StepError(refusal);
  }

  /** Installs a version, unless this node has it and it is intact. Resolves to whether it has. */
  async applyIfNeeded(version: VersionSpec, change: ChangeContext): Promise<boolean> {
    if (this.has(version) && (await this.condition.isIntact())) return false;
    await this.#changer.apply(version, change);
    await this.integrity.markIntact();
    return true;
  }

  attempt({ id }: Spec, step?: Attempt['step']): Attempt {
    return { specId: id, step, failures: this.backoff.failureOf(id)?.failures ?? 0 };
  }

  /** Lets a step of one of this resource's auxiliaries restart it. */
  asOwner(step: ChangeContext, failure: string | undefined): Owner {
    const parts = { journal: this.#journal, changer: this.#changer, tasks: this.#tasks };
    return new Owner({ ...parts, host: this.#host, executor: this }, step, failure);
  }

  /** The state of the running change, for a rollout that interrupts this resource's service. */
  get switching() {
    const { isSteady, isCostlyToHalt, spare } = this.#changer;
    const phases = { sparePhase: spare.phase, taskPhase: this.#tasks.current?.phase };
    return { isSteady, isCostlyToHalt, ...phases };
  }

  /** Describes an old instance that may still get visitors after a change. Never rejects. */
  async leftover(): Promise<string | undefined> {
    const resource = this.#host.resource(this.name);
    const doubtOf = (error: unknown) => `cannot tell whether the traffic moved: ${reasonOf(error)}`;
    return resource && this.#changer.spare.leftover(resource).catch(doubtOf);
  }

  #resume(): void {
    const { pending, attempt } = this.#journal;
    if (pending === undefined) return;
    if (attempt?.auxiliary === undefined) this.#resumeOwn(pending, attempt);
    else this.#resumeAsOwner(pending, attempt, attempt.auxiliary);
    if (pending.mode === 'in-place') this.condition.activity = 'switching';
  }

  #resumeOwn(pending: Change, attempt: Attempt | undefined): void {
    const spec = [...this.specs, this.admission?.spec, this.desired].find(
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
    const abort = () => restart?.aborter.abort();
    this.#parts.open(auxiliaryName).steps.resumeAfterOwner(attempt, restarting, abort);
  }

  /** Logs a task's outcome, updates the backoff, and records the outcome of a rollout's step. */
  async #settle(task: Task, error: StepError | undefined): Promise<void> {
    const { spec, attempt } = task;
    const { log } = this.#host;
    const { admission } = this;
    if (error instanceof DeclinedError) log.info(`${this.name}: ${error.message}`);
    else if (error !== undefined) {
      const output = error.output === '' ? [] : error.output.split('\n');
      log.error(`${this.name}: ${error.message}`);
      for (const line of output) log.error(`${this.name}: | ${line}`);
      const now = { desiredId: (this.stop ?? this.desired)?.id, nowMs: this.#host.nowMs() };
      // A halt says nothing about the version, which may have been committed without this node.
      if (attempt !== undefined && !(error instanceof HaltedError))
        this.backoff.record(attempt, error, now);
      if (spec !== undefined) await this.#parts.verifier.record(spec, 'failed', error.message);
    }
    if (admission !== undefined) await this.steps.settle(admission, task, error);
  }

  #mandateFor(change: Change): Mandate {
    const { course } = change;
    if (this.#isOverruled(change)) return 'halted';
    if (course.reason !== 'rollout' || !this.#hasRelease) return 'granted';
    return mandateOf(course.rollout, change, this.#parts.open(course.rollout.resource));
  }

  /** Whether a stop is in force, and the change doesn't belong to a rollout that ends it. */
  #isOverruled({ course }: Change): boolean {
    const { stop, admission } = this;
    if (stop === undefined) return false;
    const isOwnRollout = course.reason === 'rollout' && course.rollout.resource === this.name;
    return !(isOwnRollout && admission !== undefined && endsStop(admission.spec, stop));
  }

  /** False for files, and before the first release. Such changes are completed without the lease. */
  get #hasRelease(): boolean {
    const isAuxiliary = ownerOf(this.#host.kind, this.name) !== undefined;
    const isRelease = !isAuxiliary && this.#host.resource(this.name)?.isEmpty !== undefined;
    return isRelease && this.actual !== undefined;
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
