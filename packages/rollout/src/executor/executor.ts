import { reasonOf } from '@tserf/agent/plugin';
import type { Migrations } from '../desired-state/migrations.js';
import type { Verifier } from '../desired-state/verifier.js';
import { orTimeout, type RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { clipReason } from '../protocol/limits.js';
import type { MessageReply, StepName } from '../protocol/messages.js';
import { isSame, type Spec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { Admission, outcomeOf } from './admission.js';
import { afterFailure, type Failure } from './backoff.js';
import { Condition } from './condition.js';
import { Integrity } from './integrity.js';
import { migrate, recoveredOutcome } from './migrate.js';
import { type Attempt, type ChangeContext, ResourceChanger } from './resource-changer.js';

/** How long the reply to `poll` waits for a running step. */
const pollWaitMs = 500;

export interface ExecutorParts {
  readonly host: RolloutHost;
  readonly verifier: Verifier;
  readonly migrations: Migrations;
  /** The newest committed spec for this node. */
  desired(resource: string): Spec | undefined;
  /** Derives this plugin's services and the tag `drain` from the state of all executors. */
  publish(): Promise<void>;
}

interface TaskOptions {
  readonly spec?: Spec | undefined;
  readonly attempt?: Attempt | undefined;
  /** It changes nothing that is in use, so it can be aborted. */
  readonly isPreparing?: boolean;
  readonly sources?: readonly string[];
}

/** The state of the service before a task. */
type Outset = Pick<ChangeContext, 'awaitsRelease'>;

interface Task extends TaskOptions {
  phase: string | undefined;
  readonly aborter: AbortController;
  /** Resolves to whether it has succeeded. */
  readonly finished: Promise<boolean>;
}

/** Performs the steps of rollouts and reconciliations for one resource on this node, one at a time. It finishes what it has started. */
export class Executor {
  readonly name: string;
  readonly condition: Condition;
  readonly integrity: Integrity;
  /** Why the reconciliation has not started yet. */
  waitingFor: string | undefined;
  readonly #parts: ExecutorParts;
  readonly #host: RolloutHost;
  readonly #changer: ResourceChanger;
  #admission: Admission | undefined;
  #task: Task | undefined;
  /** Those of the desired spec and of the last rollout. */
  #failures: readonly Failure[] = [];
  /** The last task, including its cleanup. */
  #last: Promise<void> = Promise.resolve();

  constructor(name: string, parts: ExecutorParts) {
    this.name = name;
    this.#parts = parts;
    this.#host = parts.host;
    this.#changer = new ResourceChanger(name, parts.host);
    this.#admission = Admission.restore(parts.host, name);
    this.integrity = new Integrity(name, parts.host, () =>
      this.condition.activity === 'idle' ? this.actual : undefined,
    );
    this.condition = new Condition(name, parts.host, this.#changer, this.integrity);
  }

  /** Continues a change that a restart of the agent has interrupted. After an unclean shutdown, it then verifies what is installed. */
  start(): void {
    this.#recoverMigration();
    this.#resume();
    void this.#last.then(() => this.integrity.open());
  }

  /** Unlike a change, a migration is never continued or repeated. */
  #recoverMigration(): void {
    const admission = this.#admission;
    if (admission === undefined || admission.outcomeOf('migrate') !== undefined) return;
    const outcome = recoveredOutcome(admission.spec, this.#parts.migrations);
    if (outcome !== undefined) void admission.record('migrate', outcome);
  }

  #resume(): void {
    const unfinished = this.#changer.unfinished;
    if (unfinished === undefined) return;
    const { attempt } = unfinished;
    const spec = [...this.specs, this.#admission?.spec, this.desired].find(
      (each) => each?.id === attempt?.specId,
    );
    void this.#run({ spec, attempt }, async (change) => {
      await this.#changer.resume(change);
      if (spec !== undefined && attempt?.step !== 'undo')
        await this.#parts.verifier.record(spec, 'succeeded');
    });
    this.condition.activity = 'switching';
  }

  get actual(): Spec | undefined {
    return this.#changer.actual;
  }

  /** What a restart activates. Undefined if there is no version, or its files are gone. */
  get installed(): Spec | undefined {
    return this.condition.isEmpty ? undefined : this.actual;
  }

  get desired(): Spec | undefined {
    return this.#parts.desired(this.name);
  }

  get admission(): Admission | undefined {
    return this.#admission;
  }

  /** The specs whose content this node needs, apart from the desired state. */
  get specs(): readonly Spec[] {
    const admitted = this.#admission?.lastChange;
    return [...this.#changer.specs, ...(admitted ? [admitted] : [])];
  }

  get isRunning(): boolean {
    return this.#task !== undefined;
  }

  get isMigrating(): boolean {
    return this.#task?.attempt?.step === 'migrate';
  }

  /** What the running task is doing. */
  get phase(): string | undefined {
    return this.#task && (this.#task.phase ?? 'changing');
  }

  /** Whether this node has the version. One whose files were deleted, or damaged by an unclean shutdown, does not count. */
  has(spec: Spec | undefined): boolean {
    const needsRepair = this.integrity.findingFor(this.actual)?.needsRepair ?? false;
    return isSame(this.actual, spec) && !this.condition.isEmpty && !needsRepair;
  }

  /** Why the desired version has failed here, as long as this node lacks it. */
  get failure(): Failure | undefined {
    const { desired } = this;
    return this.has(desired) ? undefined : this.#failureOf(desired?.id);
  }

  /** Resets the backoff, because the configuration has changed. */
  forgetFailures(): void {
    this.#failures = [];
  }

  /** Remembers a rollout whose spec this node has accepted. It replaces the previous one. */
  async admit(spec: Spec): Promise<void> {
    this.#abortPreparation();
    this.#admission = new Admission(this.#host, spec, this.#admission?.lastChange);
    await this.#admission.save();
  }

  /** Ends the admitted rollout on this node. A change that has begun is completed. */
  async finishRollout(): Promise<void> {
    if (this.#task?.attempt?.step !== undefined) this.#abortPreparation();
    await this.#admission?.finish();
  }

  /** Starts an authorized step of the admitted rollout, unless it has run before. */
  startStep(spec: Spec, step: StepName, sources: readonly string[]): 'started' | 'busy' {
    if (this.#admission?.outcomeOf(step) || this.#taskOf(spec.id, step)) return 'started';
    const isPreparing = step === 'prepare';
    if (this.isRunning || (!isPreparing && this.condition.availability === 'changing'))
      return 'busy';
    const attempt = this.#attempt(spec, step);
    void this.#run({ spec, attempt, isPreparing, sources }, (change) =>
      this.#perform(step, spec, change),
    );
    return 'started';
  }

  async poll(rollout: string, step: StepName): Promise<MessageReply<'poll'>> {
    const running = this.#taskOf(rollout, step);
    if (running !== undefined) await orTimeout(this.#host, pollWaitMs, running.finished);
    const task = this.#taskOf(rollout, step);
    if (task !== undefined) return { status: 'running', phase: task.phase };
    const outcome = this.#admission?.spec.id === rollout && this.#admission.outcomeOf(step);
    return outcome || { status: 'not-started' };
  }

  /** Performs a step toward a committed spec. Resolves to whether it has succeeded. Only call it while nothing runs. */
  reconcile(spec: Spec, step: 'prepare' | 'apply'): Promise<boolean> {
    const options = { spec, attempt: this.#attempt(spec), isPreparing: step === 'prepare' };
    return this.#run(options, (change) => this.#perform(step, spec, change));
  }

  /** Applies the current spec again, because it would have another result now. Resolves to its error. Only call it while nothing runs. */
  async refresh(actual: Spec): Promise<StepError | undefined> {
    let error: StepError | undefined;
    await this.#run({}, (change) =>
      this.#changer.apply(actual, change).catch((cause) => {
        error = stepError(cause);
        throw error;
      }),
    );
    return error;
  }

  /** The resource is no longer managed. What is here stays as it is. Only call it while nothing runs. */
  forget(spec: Spec): Promise<boolean> {
    return this.#run({}, async () => {
      this.#admission = undefined;
      await this.#changer.forget();
      await this.#parts.verifier.record(spec, 'succeeded', 'forget');
    });
  }

  /** Drains the service, and has `work` delete what is here. Only call it while nothing runs. */
  async uninstall(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    let failure: unknown = new Error('the plugin was stopped');
    const isDone = await this.#run({}, (change) => {
      this.#admission = undefined;
      return this.#changer.uninstall(change, work).catch((error) => {
        failure = error;
        throw error;
      });
    });
    if (!isDone) throw failure;
  }

  /** Resolves when nothing runs, after the signal of the host was aborted. */
  async stop(): Promise<void> {
    await this.#last;
    await this.integrity.close();
  }

  async #perform(step: StepName, spec: Spec, change: ChangeContext): Promise<void> {
    const { verifier } = this.#parts;
    const version = spec.isRestart ? this.installed : spec;
    if (version === undefined) throw new StepError('it has no release');
    // A restart, or a rollout that only repaired the version that was already here, has no other version to return to.
    const isFromSpec = this.actual?.id === spec.id;
    switch (step) {
      case 'prepare':
        await refuseUnacceptable(change.resource, version);
        return change.resource.prepare(version, change);
      case 'migrate':
        // The agent may have restarted since the step `prepare`.
        await this.#perform('prepare', spec, change);
        return migrate(spec, change, this.#parts.migrations);
      case 'apply':
        await refuseUnacceptable(change.resource, version);
        if (spec.isRestart || !this.has(spec) || !(await this.condition.isIntact())) {
          await this.#changer.apply(version, change);
          await this.integrity.markIntact();
        }
        return verifier.record(spec, 'succeeded');
      case 'check':
        if (!isSame(this.actual, version)) return;
        return this.#changer.check(change, { keepsVersion: !isFromSpec });
      case 'undo':
        if (!isFromSpec) return;
        await this.#changer.undo(change);
        return verifier.record(spec, 'failed', 'undone, because the rollout did not succeed');
    }
  }

  #run(options: TaskOptions, work: (change: ChangeContext) => Promise<void>): Promise<boolean> {
    const outset = { awaitsRelease: this.condition.awaitsRelease };
    const finished = this.#last.then(() => this.#execute(task, outset, work));
    const task: Task = { ...options, phase: undefined, aborter: new AbortController(), finished };
    this.#task = task;
    if (!task.isPreparing && !this.isMigrating) this.condition.activity = 'changing';
    // The next task waits for the cleanup, because a resource does one thing at a time.
    this.#last = finished.then((isDone) => (isDone ? this.#prune() : undefined));
    return finished;
  }

  /** Never rejects. */
  async #execute(
    task: Task,
    outset: Outset,
    work: (change: ChangeContext) => Promise<void>,
  ): Promise<boolean> {
    const host = this.#host;
    const before = this.actual;
    const stop = () => task.aborter.abort();
    host.signal.addEventListener('abort', stop);
    let error: StepError | undefined;
    try {
      host.signal.throwIfAborted();
      await this.#parts.publish();
      await work(this.#contextOf(task, outset));
    } catch (cause) {
      error = stepError(cause);
    }
    host.signal.removeEventListener('abort', stop);
    // The next start of the plugin resumes the change, and the node stays drained until then.
    if (host.signal.aborted) return false;

    if (!isSame(before, this.actual))
      host.log.info(`${this.name}: changed to ${this.actual?.version ?? 'no version'}`);
    await this.condition.update();
    this.condition.activity = 'idle';
    await this.#parts.publish();
    if (!task.aborter.signal.aborted) await this.#settle(task, error);
    this.#task = undefined;
    return error === undefined && !task.aborter.signal.aborted;
  }

  #contextOf(task: Task, outset: Outset): ChangeContext {
    const resource = this.#host.resource(this.name);
    if (typeof resource === 'string') throw new StepError(resource);
    return {
      resource,
      ...outset,
      attempt: task.attempt,
      signal: task.aborter.signal,
      sources: task.sources ?? [],
      isReconciling: task.attempt?.step === undefined,
      enter(phase) {
        task.phase = clipReason(phase);
      },
      setSwitching: async (isSwitching) => {
        if (!isSwitching) await this.condition.update();
        this.integrity.beginChange();
        this.condition.activity = isSwitching ? 'switching' : 'changing';
        await this.#parts.publish();
      },
    };
  }

  /** Records the outcome of a task for the coordinator, the backoff and the logs. */
  async #settle({ spec, attempt }: Task, error: StepError | undefined): Promise<void> {
    const { log } = this.#host;
    if (error !== undefined) {
      const output = error.output === '' ? [] : error.output.split('\n');
      log.error(`${this.name}: ${error.message}`);
      for (const line of output) log.error(`${this.name}: | ${line}`);
      if (attempt !== undefined) this.#backOff(attempt, error);
      if (spec !== undefined) await this.#parts.verifier.record(spec, 'failed', error.message);
    }
    if (attempt?.step !== undefined && attempt.specId === this.#admission?.spec.id)
      await this.#admission.record(attempt.step, outcomeOf(error));
  }

  #backOff({ specId, step, failures }: Attempt, error: StepError): void {
    const misses = this.#failureOf(specId)?.misses ?? 0;
    const before = { specId, failures, misses, isFromReconciliation: step === undefined };
    const failure = afterFailure(before, error, this.#host.nowMs());
    const ofDesired = this.#failureOf(this.desired?.id);
    this.#failures = ofDesired && ofDesired.specId !== specId ? [ofDesired, failure] : [failure];
  }

  #failureOf(specId: string | undefined): Failure | undefined {
    return this.#failures.find((failure) => failure.specId === specId);
  }

  #attempt({ id }: Spec, step?: StepName): Attempt {
    return { specId: id, step, failures: this.#failureOf(id)?.failures ?? 0 };
  }

  #taskOf(rollout: string, step: StepName): Task | undefined {
    const attempt = this.#task?.attempt;
    return attempt?.specId === rollout && attempt.step === step ? this.#task : undefined;
  }

  #abortPreparation(): void {
    if (this.#task?.isPreparing) this.#task.aborter.abort();
  }

  async #prune(): Promise<void> {
    const resource = this.#host.resource(this.name);
    const { desired } = this;
    if (typeof resource === 'string') return;
    try {
      await resource.prune([...this.#changer.specs, ...(desired ? [desired] : [])]);
    } catch (error) {
      this.#host.log.warn(`${this.name}: cannot delete old versions: ${reasonOf(error)}`);
    }
  }
}

async function refuseUnacceptable(resource: ManagedResource, spec: Spec): Promise<void> {
  const refusal = await resource.refuses(spec);
  if (refusal !== undefined) throw new StepError(refusal);
}
