import { reasonOf } from '@tserf/agent/experimental';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import { assertThat } from '../host/assert.js';
import { inBackground, type RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { activationRejection, unknownActionOf } from '../node-plan/activation.js';
import { activityOf, type Facts, has, installedOf } from '../node-plan/facts.js';
import { returnsToStopped } from '../node-plan/goal.js';
import { hasEnded, mandateOf } from '../node-plan/mandate.js';
import { ownerOf } from '../protocol/auxiliary.js';
import type { Rejection } from '../protocol/messages.js';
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
import type { Change, Mandate } from '../switching/change-machine.js';
import { type Attempt, ChangeJournal } from '../switching/journal.js';
import { ResourceChanger } from '../switching/resource-changer.js';
import type { Admission } from './admission.js';
import { Backoff } from './backoff.js';
import { Condition } from './condition.js';
import type { ExecutorFiles } from './executor-files.js';
import { Integrity } from './integrity.js';
import { OwnChanges } from './own-changes.js';
import { Owner } from './owner-restart.js';
import { RolloutSteps } from './rollout-steps.js';
import { specFactsOf } from './spec-facts.js';
import { type Task, TaskRunner } from './task-runner.js';
import type { Workings } from './workings.js';

export interface ExecutorParts {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly verifier: Verifier;
  readonly files: ExecutorFiles;
  find(resource: string): Executor | undefined;
  open(resource: string): Executor;
  /** Derives this plugin's services and the `drain` tag from the facts of all executors. */
  publish(): Promise<void>;
}

/**
 * One resource on this node. It gathers the `facts` from which node-plan/ decides. `steps` and `own`
 * change the resource, one task at a time. Once started, a change is either completed or rolled back.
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
  /** See `Facts.waitingFor`. Only the reconciler writes it. */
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
      isDesired: (spec) => isSame(spec, this.facts.specs.desired),
      shouldBeStopped: () => returnsToStopped(this.facts),
    });
    this.integrity = new Integrity(name, parts.host, integrity.file(name), () =>
      this.isChanging ? undefined : this.actual,
    );
    const owner = ownerOf(parts.host.kind, name);
    this.condition = new Condition(name, {
      ...parts,
      journal: this.#journal,
      changer: this.#changer,
      integrity: this.integrity,
      facts: () => this.facts,
      async observeOwner() {
        if (owner !== undefined) await parts.find(owner)?.condition.observe();
      },
    });
    this.#tasks = new TaskRunner(name, {
      host: parts.host,
      journal: this.#journal,
      changer: this.#changer,
      condition: this.condition,
      integrity: this.integrity,
      publish: () => parts.publish(),
      settle: (task, error) => this.#settle(task, error),
      hasEnded: (rollout) => hasEnded(rollout, parts.open(rollout.resource).facts),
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

  /** Resolves once the executor is idle. */
  async close(): Promise<void> {
    assertThat(this.#host.signal.aborted, 'the plugin is stopping');
    await this.#tasks.last;
    await this.integrity.close();
  }

  /** See `TaskRunner.tidyUp`. */
  tidyUp(): void {
    this.#tasks.tidyUp();
  }

  /** What is known now. It is outdated after the next `await`. */
  get facts(): Facts {
    const { name } = this;
    const { host, store } = this.#parts;
    const {
      actual,
      startFailure,
      wasStopped,
      confirmation,
      pending,
      attempt,
      isOutdated,
      problem,
    } = this.#journal;
    const resource = host.resource(name);
    const isInstalled = actual !== undefined;
    const { specs, rejected } = specFactsOf(this.#parts, name, { resource, isInstalled });
    const task = this.#tasks.current;
    return {
      name,
      command: host.kind.command,
      isConfigured: resource !== undefined,
      isAuxiliary: ownerOf(host.kind, name) !== undefined,
      canBeEmpty: resource?.isEmpty !== undefined,
      specs,
      rejected,
      journal: { actual, startFailure, wasStopped, confirmation, pending, attempt, isOutdated },
      stateProblem: problem ?? store.migrations.problem(name) ?? store.problem,
      admission: this.admission?.facts,
      task: task && { type: task.type, stage: task.stage, spec: task.spec },
      observed: this.condition.observed,
      isUnhealthy: this.#changer.isUnhealthy,
      damage: this.integrity.findingFor(actual),
      failure: this.backoff.failureOf((specs.stop ?? specs.desired)?.id),
      stopping: this.own.factsAbout(specs.stop),
      waitingFor: this.waitingFor,
      restartedBy: this.#restartedBy?.facts,
    };
  }

  get actual(): VersionSpec | undefined {
    return this.#journal.actual;
  }

  /** The version that a rollout's spec leads to on this node, if any. */
  versionFor(spec: RolloutSpec): VersionSpec | undefined {
    if (spec.type === 'start') return this.facts.specs.desired;
    return spec.type === 'restart' ? installedOf(this.facts) : spec;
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

  /** Whether the running task affects the service. */
  get isChanging(): boolean {
    return activityOf(this.facts) !== 'idle';
  }

  /** What the running task is doing. */
  get phase(): string | undefined {
    return this.#tasks.current && (this.#tasks.current.phase ?? 'changing');
  }

  /**
   * Returns why this node must not install or activate a version. See `activationRejection`.
   *
   * @param rollout The rollout that asks, unless the node acts on its own.
   */
  async rejection(version: VersionSpec, rollout?: RolloutSpec): Promise<Rejection | undefined> {
    const { verifier, store } = this.#parts;
    const stop = store.stopOf(this.name);
    const stopper = stop && (await verifier.describeStop(stop));
    const distrust = await verifier.rejection(version);
    const unsupported = verifier.unsupported(version);
    return activationRejection(this.facts, { version, rollout, distrust, unsupported, stopper });
  }

  /** Returns the reason that this node rejects the desired spec, such as a revoked key. */
  async refusal(): Promise<string | undefined> {
    const host = this.#host;
    const resource = host.resource(this.name);
    if (resource === undefined) return host.whyMissing(this.name);
    const { facts } = this;
    const { desired } = facts.specs;
    const unknownAction = unknownActionOf(facts);
    if (unknownAction !== undefined || desired === undefined) return unknownAction;
    return (
      (await this.rejection(desired))?.message ??
      (await resource.unsupported?.(desired, host.self.name).catch(reasonOf)) ??
      resource.refuses(desired).catch(reasonOf)
    );
  }

  /** Every preparation, migration and change to a version begins with this. */
  async throwIfRefused(version: VersionSpec, resource: ManagedResource, rollout?: RolloutSpec) {
    const refusal =
      (await this.rejection(version, rollout))?.message ?? (await resource.refuses(version));
    if (refusal !== undefined) throw new StepError(refusal);
  }

  /** Installs a version, unless this node has it and it is intact. Resolves to whether it has. */
  async applyIfNeeded(version: VersionSpec, change: ChangeContext): Promise<boolean> {
    if (has(this.facts, version) && (await this.condition.isIntact())) return false;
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

  /** The auxiliary resource whose rollout has made the change in the journal. */
  get #restartedBy(): Executor | undefined {
    const { pending, confirmation } = this.#journal;
    const cause = pending?.course ?? confirmation;
    const resource = cause && 'rollout' in cause ? cause.rollout.resource : this.name;
    return resource === this.name ? undefined : this.#parts.open(resource);
  }

  #resume(): void {
    const { pending, attempt } = this.#journal;
    if (pending === undefined) return;
    if (attempt?.auxiliary === undefined) this.#resumeOwn(pending, attempt);
    else this.#resumeAsOwner(pending, attempt, attempt.auxiliary);
  }

  #resumeOwn(pending: Change, attempt: Attempt | undefined): void {
    const spec = [...this.specs, this.admission?.spec, this.facts.specs.desired].find(
      (each) => each?.id === attempt?.specId,
    );
    const running = this.#tasks.run({ spec, attempt, stage: stageOf(pending) }, async (change) => {
      await this.#changer.resume(pending, change);
      if (spec !== undefined && attempt?.step !== 'undo')
        await this.#parts.verifier.record(spec, 'succeeded');
    });
    inBackground(this.#host, running);
  }

  /** The auxiliary resource's step gets the outcome. Sending it again would restart this one twice. */
  #resumeAsOwner(pending: Change, attempt: Attempt, auxiliaryName: string): void {
    const restarting = this.#tasks.runOrThrow(
      (change) => this.#changer.resume(pending, { ...change, attempt }),
      { stage: stageOf(pending) },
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
      const { stop, desired } = this.facts.specs;
      const now = { desiredId: (stop ?? desired)?.id, nowMs: this.#host.nowMs() };
      // A halt says nothing about the version, which may have been committed without this node.
      if (attempt !== undefined && !(error instanceof HaltedError))
        this.backoff.record(attempt, error, now);
      if (spec !== undefined) await this.#parts.verifier.record(spec, 'failed', error.message);
    }
    if (admission !== undefined) await this.steps.settle(admission, task, error);
  }

  #mandateFor(change: Change): Mandate {
    const { course } = change;
    const { facts } = this;
    const name = course.reason === 'rollout' ? course.rollout.resource : this.name;
    return mandateOf(facts, change, name === this.name ? facts : this.#parts.open(name).facts);
  }

  async #prune(): Promise<void> {
    // After a rollback that has not finished, the failed version may still be in use.
    const { stateProblem, journal, specs } = this.facts;
    if ((stateProblem ?? journal.startFailure) !== undefined) return;
    const resource = this.#host.resource(this.name);
    const { desired } = specs;
    if (resource === undefined) return;
    try {
      await resource.prune([...this.#journal.specs, ...(desired ? [desired] : [])]);
    } catch (error) {
      this.#host.log.warn(`${this.name}: cannot delete old versions: ${reasonOf(error)}`);
    }
  }
}

/** A service whose change resumes in place is drained before the node joins the cluster. */
function stageOf({ mode }: Change): Task['stage'] {
  return mode === 'in-place' ? 'switching' : 'working';
}
