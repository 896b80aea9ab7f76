import { reasonOf } from '@tserf/agent/experimental';
import { assertThat } from '../host/assert.js';
import type { RolloutHost } from '../host/host.js';
import type { TaskFacts } from '../node-plan/facts.js';
import { clipReason } from '../protocol/limits.js';
import { isSame, type Spec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { Drain } from '../switching/balancer-waits.js';
import type { ChangeContext } from '../switching/change-driver.js';
import type { RolloutRef } from '../switching/change-machine.js';
import type { Attempt, ChangeJournal } from '../switching/journal.js';
import type { WaitingStep } from '../switching/overlap.js';
import type { ResourceChanger } from '../switching/resource-changer.js';
import type { Condition } from './condition.js';
import type { Integrity } from './integrity.js';

interface TaskOptions {
  readonly spec?: Spec | undefined;
  readonly attempt?: Attempt | undefined;
  /** Default: `change`. Only a task that prepares a version can be aborted without a trace. */
  readonly type?: TaskFacts['type'];
  /** Set for a change that resumes while its service is unavailable. */
  readonly stage?: TaskFacts['stage'];
  /** Whether the task undoes the last change. */
  readonly isGoingBack?: boolean;
  readonly sources?: readonly string[];
  readonly mustOverlap?: boolean | undefined;
}

export interface Task extends TaskOptions {
  readonly type: TaskFacts['type'];
  stage: TaskFacts['stage'];
  /** Whether the service had no release before the task. */
  readonly awaitsRelease: boolean;
  readonly drain: Drain;
  phase: string | undefined;
  remark?: string;
  readonly aborter: AbortController;
  /** Resolves to whether the task succeeded. */
  readonly finished: Promise<boolean>;
}

interface RunnerParts {
  readonly host: RolloutHost;
  readonly journal: ChangeJournal;
  readonly changer: ResourceChanger;
  readonly condition: Condition;
  readonly integrity: Integrity;
  /** Tells the cluster the state of the service. */
  publish(): Promise<void>;
  /** Records the outcome of a task, which is still the current one. */
  settle(task: Task, error: StepError | undefined): Promise<void>;
  hasEnded(rollout: RolloutRef): boolean;
  /** Deletes old versions after a task has succeeded. Never rejects. */
  prune(): Promise<void>;
}

/** Runs the tasks of one resource in turn, and publishes its state before and after each. */
export class TaskRunner {
  readonly #name: string;
  readonly #parts: RunnerParts;
  #current: Task | undefined;
  #isTidying = false;
  #last: Promise<void> = Promise.resolve();

  constructor(name: string, parts: RunnerParts) {
    this.#name = name;
    this.#parts = parts;
  }

  get current(): Task | undefined {
    return this.#current;
  }

  /** Resolves when the most recent task has finished, including its cleanup. */
  get last(): Promise<void> {
    return this.#last;
  }

  /** Starts a task after the cleanup of the previous one. Resolves to whether it succeeded. */
  async run(
    options: TaskOptions,
    work: (change: ChangeContext) => Promise<void>,
  ): Promise<boolean> {
    const { host, condition } = this.#parts;
    // A plugin that stops leaves its last task unfinished.
    if (host.signal.aborted) return false;
    assertThat(this.#current === undefined, `${this.#name} has one task at a time`);
    const { awaitsRelease, availability } = condition;
    const drain = new Drain(host, availability);
    const aborter = new AbortController();
    const finished = this.#last.then(() => this.#execute(task, work));
    const { type = 'change', stage = 'working' } = options;
    const progress = { type, stage, phase: undefined, aborter, finished };
    const task: Task = { ...options, ...progress, awaitsRelease, drain };
    this.#current = task;
    // Make the next task wait for the cleanup too, because operations on a resource must not
    // overlap.
    this.#last = finished.then(async (isDone) => {
      if ((await this.#confirmIfDue()) || isDone) await this.#parts.prune();
      await this.#stopSpare();
    });
    return finished;
  }

  /** Runs a task that belongs to no rollout, and rejects with its error. */
  async runOrThrow(
    work: (change: ChangeContext) => Promise<void>,
    options: TaskOptions = {},
  ): Promise<void> {
    let failure: unknown = new StepError('the plugin was stopped');
    const isDone = await this.run(options, (change) =>
      work(change).catch((error) => {
        failure = error;
        throw error;
      }),
    );
    if (!isDone) throw failure;
  }

  /** Confirms the last change and stops its spare instance when due, unless a task is running. */
  tidyUp(): void {
    if (this.#current !== undefined || this.#isTidying) return;
    this.#isTidying = true;
    this.#last = this.#last.then(async () => {
      if (await this.#confirmIfDue()) await this.#parts.prune();
      await this.#stopSpare();
      this.#isTidying = false;
    });
  }

  /** Runs a task. Never rejects. */
  async #execute(task: Task, work: (change: ChangeContext) => Promise<void>): Promise<boolean> {
    const { host, journal, changer, condition } = this.#parts;
    const before = journal.actual;
    const stop = () => task.aborter.abort();
    host.signal.addEventListener('abort', stop);
    let error: StepError | undefined;
    try {
      host.signal.throwIfAborted();
      await this.#parts.publish();
      await work(this.#contextOf(task));
    } catch (cause) {
      error = stepError(cause);
    }
    host.signal.removeEventListener('abort', stop);
    // The plugin is stopping. It will resume the change when it next starts, and the node stays
    // drained until then.
    if (host.signal.aborted) return false;

    if (!isSame(before, journal.actual))
      host.log.info(`${this.#name}: changed to ${journal.actual?.version ?? 'no version'}`);
    // A resource's getters may throw. The task must end anyway, because later tasks wait for it,
    // and reconciliation publishes the state again.
    const log = (cause: unknown) => host.log.error(`cannot finish a step: ${reasonOf(cause)}`);
    await condition.observe().catch(log);
    task.stage = 'ended';
    await this.#parts.publish().catch(log);
    changer.downtime.clear();
    const isDropped = task.type === 'prepare' && task.aborter.signal.aborted;
    if (!isDropped) await this.#parts.settle(task, error).catch(log);
    this.#current = undefined;
    return error === undefined && !isDropped;
  }

  #contextOf(task: Task): ChangeContext {
    const { host, condition, integrity } = this.#parts;
    const resource = host.resource(this.#name);
    if (resource === undefined) throw new StepError(host.whyMissing(this.#name));
    return {
      resource,
      awaitsRelease: task.awaitsRelease,
      attempt: task.attempt,
      rollout: task.attempt?.step && { resource: this.#name, id: task.attempt.specId },
      mustOverlap: task.mustOverlap ?? false,
      drain: task.drain,
      ...stepOf(task),
      remark(text) {
        // The latest comes first, because a terminal cuts off the end of the line.
        task.remark = clipReason(task.remark === undefined ? text : `${text}; ${task.remark}`);
      },
      sources: task.sources ?? [],
      isReconciling: task.attempt?.step === undefined,
      setSwitching: async (isSwitching) => {
        if (!isSwitching) await condition.observe();
        integrity.beginChange();
        task.stage = isSwitching ? 'switching' : 'working';
        await this.#parts.publish();
      },
    };
  }

  /** Resolves to whether it has confirmed the last change. */
  async #confirmIfDue(): Promise<boolean> {
    const { host, journal, changer, hasEnded } = this.#parts;
    const { confirmation, pending, problem } = journal;
    if (confirmation === undefined || host.signal.aborted) return false;
    if ((pending ?? problem) !== undefined || this.#current?.isGoingBack) return false;
    if (confirmation.due === 'after-rollout' && !hasEnded(confirmation.rollout)) return false;
    const resource = host.resource(this.#name);
    return resource !== undefined && changer.confirm(resource);
  }

  async #stopSpare(): Promise<void> {
    const { host, journal, changer } = this.#parts;
    const { pending, problem } = journal;
    if (host.signal.aborted || (pending ?? problem) !== undefined) return;
    const isGoingBack = () => this.#current?.isGoingBack ?? false;
    await changer.spare.stopIfUnused(host.resource(this.#name), isGoingBack);
  }
}

export function stepOf(task: Task): WaitingStep {
  return {
    signal: task.aborter.signal,
    enter(phase) {
      task.phase = clipReason(phase);
    },
  };
}
