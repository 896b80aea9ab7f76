import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { reasonLimit } from '../../health/protocol.js';
import { checkName } from '../../health/services.js';
import type { ScheduleEvent } from '../../node/events/event-pattern.js';
import { isCandidate } from '../../node/peers.js';
import type { HandlerContext } from '../../plugins/handler-context.js';
import { listFormat } from '../../state/format.js';
import type { StateFile } from '../../state/state-file.js';
import { reasonOf } from '../../system/reason-of.js';
import { TserfError } from '../../system/tserf-error.js';
import { cronProblem, cronSchedule } from './cron.js';
import type { Schedule } from './schedule.js';
import { type ScheduledHandler, Schedules } from './schedules.js';

/** Work that runs on one node at the times of a cron expression. See {@link ScheduledTasks}. */
export interface ScheduledTask {
  /** Identifies the task on all nodes, and names its warning. It has the form of a service name. */
  readonly name: string;
  readonly cron: string;
  /** Default: `UTC`. */
  readonly timezone?: string | undefined;
  /**
   * Returns the live nodes that may run the task, in failover order. All nodes must compute the same
   * order. It is called every second while a run is due. A node that is missing from it skips the
   * run. While it is empty, such as without a quorum, the run waits.
   */
  nodes(): readonly string[];
  /** A paused task keeps its last run, but has no warning, and makes up for no run later. */
  readonly isPaused?: boolean;
  /** While this returns false, a run that is due waits, and the node keeps its place in the order. */
  isReady?(): boolean;
  /**
   * Does the work. An error becomes the message of the task's warning, which all members see. If it
   * throws because the plugin is stopping, the run stays due.
   */
  run(event: ScheduleEvent): unknown;
}

/** What one node knows about a {@link ScheduledTask}. Times are milliseconds since the epoch. */
export interface ScheduledTaskState {
  /** Whether this node is running it. */
  readonly isRunning: boolean;
  /** Undefined while it is paused, and if the schedule is invalid or has no further occurrence. */
  readonly nextMs: number | undefined;
  /** The latest finished run. Its result is `unknown` if another node has done it. */
  readonly lastRun:
    | { readonly scheduledAt: number; readonly result: 'succeeded' | 'failed' | 'unknown' }
    | undefined;
}

const taskLimit = 1_000;

/**
 * A plugin may move the node that is running a task to the end of the order, so the next owner has
 * to ask more members than its immediate successors.
 */
const witnesses = 16;

const time = z.int().nonnegative().max(8.64e15);

const recordSchema = z.object({
  name: z.string(),
  /** The schedule that `progress` refers to. */
  when: z.string(),
  isPaused: z.boolean().optional(),
  progress: z.object({ sinceMs: time, finishedMs: time }),
  /** Set if the latest run that is known to have finished was on this node. */
  ownRun: z.object({ scheduledAt: time, problem: z.string().optional() }).optional(),
});

type TaskRecord = Readonly<z.output<typeof recordSchema>>;

/** @public Exported for the test of recorded formats. */
export const scheduleFormat = listFormat({ version: 1, kind: 'cache', entry: recordSchema });

interface Entry {
  record: TaskRecord;
  /** A string says why the schedule is invalid. */
  readonly schedule: Schedule | string;
}

/**
 * Runs cluster-wide cron jobs that a plugin defines while it is running, with the guarantee of an
 * entry that has `cron` and `single`. Progress is also kept on disk, so a node makes up for a run that
 * it missed or didn't finish. A failed run is a warning until a later one finishes on any node.
 *
 * @example
 * ```ts
 * const tasks = await ScheduledTasks.open(context, 'backups');
 * const nodes = () => context.ownersOf('backup', { tags: { role: 'db' } }).map(({ name }) => name);
 * tasks.set([{ name: 'backup', cron: '0 3 * * *', nodes, run: () => backUp(context.signal) }]);
 * ```
 */
export class ScheduledTasks {
  readonly #context: HandlerContext;
  readonly #request: string;
  readonly #file: StateFile<readonly TaskRecord[]>;
  readonly #schedules: Schedules;
  #entries = new Map<string, Entry>();

  /**
   * Call this and `set` in `setup`, so that other nodes never find this one without its tasks. The
   * tasks end when the plugin stops. Like any state file, it doesn't work with several threads.
   *
   * @param name Unique among all plugins. It names the request with which the nodes share their
   *   progress, `NAME.schedule`, and the state file, `NAME.schedule.json`.
   */
  static async open(context: HandlerContext, name: string): Promise<ScheduledTasks> {
    checkName(name);
    const file = await context.stateFile(`${name}.schedule.json`, scheduleFormat);
    return new ScheduledTasks(context, `${name}.schedule`, file);
  }

  private constructor(
    context: HandlerContext,
    request: string,
    file: StateFile<readonly TaskRecord[]>,
  ) {
    this.#context = context;
    this.#request = request;
    this.#file = file;
    this.#schedules = new Schedules(
      {
        self: () => context.self,
        members: () => context.members(),
        peers: context,
        log: (_level, text) => context.log.warn(text),
        supervise: context.supervise,
      },
      request,
    );
    context.signal.addEventListener('abort', () => this.#schedules.stop());
  }

  /**
   * Replaces all tasks, without interrupting a run. A task with the same name and schedule as before
   * keeps its progress. One with an invalid schedule raises its warning and never runs, so check new
   * input with `cronProblem`. The call is cheap if no schedule has changed.
   *
   * @throws {TypeError} For an invalid or duplicate name.
   * @throws {RangeError} For more than 1,000 tasks.
   */
  set(tasks: readonly ScheduledTask[]): void {
    const { signal, services, onRequest, offRequest } = this.#context;
    if (tasks.length > taskLimit) throw new RangeError(`there can be at most ${taskLimit} tasks`);
    const entries = new Map(tasks.map((task) => [task.name, this.#entryFor(task)]));
    if (entries.size < tasks.length) throw new TypeError('each task needs its own name');
    if (signal.aborted) return;
    const before = this.#entries;
    // Only one of a plugin's entries can have the responder, so one without tasks leaves it free.
    if (before.size === 0 && entries.size > 0)
      onRequest(this.#request, (request) => this.#schedules.respond(request));
    if (before.size > 0 && entries.size === 0) offRequest(this.#request);
    this.#entries = entries;
    this.#schedules.configure(tasks.flatMap((task) => this.#handlerFor(task) ?? []));
    for (const name of before.keys()) if (!entries.has(name)) services.warn(name);
    for (const [name, entry] of entries) if (entry !== before.get(name)) this.#warn(entry);
    this.#save();
  }

  /** Returns undefined for an unknown task. */
  stateOf(name: string): ScheduledTaskState | undefined {
    const entry = this.#entries.get(name);
    if (entry === undefined) return undefined;
    const { record, schedule } = entry;
    const nextMs =
      typeof schedule === 'string' || record.isPaused ? undefined : schedule.next(Date.now());
    return {
      isRunning: this.#schedules.schedulerOf(name)?.isRunning ?? false,
      nextMs: Number.isFinite(nextMs) ? nextMs : undefined,
      lastRun: lastRunOf(record),
    };
  }

  /**
   * Runs `work` on this node in place of a task's `run`, such as at an operator's request. Scheduled
   * runs wait for it. If it succeeds, it counts as the latest run, which clears the task's warning.
   *
   * @throws {TserfError} `NOT_FOUND` for an unknown task, or `CONFLICT` while a node is running it.
   *   An error from `work` is passed on, and raises no warning.
   */
  async runNow(name: string, work: () => Promise<void>): Promise<void> {
    const scheduler = this.#schedules.schedulerOf(name);
    if (scheduler === undefined) throw new TserfError('NOT_FOUND', `${name} is not scheduled`);
    await scheduler.runNow(async ({ scheduledAt }) => {
      await work();
      this.#recordRun(name, { scheduledAt });
    });
  }

  #entryFor({ name, cron, timezone = 'UTC', isPaused = false }: ScheduledTask): Entry {
    checkName(name);
    const when = `${cron} ${timezone}`;
    const entry = this.#entries.get(name);
    if (entry?.record.when === when && entry.record.isPaused === isPaused) return entry;
    const saved = this.#file.value.find((record) => record.name === name);
    const known = saved?.when === when ? saved.progress : { sinceMs: Date.now(), finishedMs: 0 };
    const progress = saved?.isPaused ? { ...known, sinceMs: Date.now() } : known;
    return {
      record: { ...saved, name, when, isPaused, progress },
      schedule: cronProblem(cron, timezone, 'stored')?.message ?? cronSchedule(cron, timezone),
    };
  }

  #handlerFor(task: ScheduledTask): ScheduledHandler | undefined {
    const { name, cron: expression, timezone = 'UTC' } = task;
    const entry = this.#entries.get(name);
    if (task.isPaused || entry === undefined || typeof entry.schedule === 'string')
      return undefined;
    return {
      name,
      config: { type: 'cron', expression, timezone },
      schedule: entry.schedule,
      isSingle: true,
      candidates: () => task.nodes(),
      // An offline node is missing from its own `nodes`, and would skip the run that it has missed.
      isReady: () =>
        isCandidate(this.#context, this.#context.self.name) &&
        task.nodes().length > 0 &&
        (task.isReady?.() ?? true),
      run: (event) => this.#run(task, event),
      options: () => ({
        label: `the scheduled task '${name}'`,
        absence: 'does not have it with this schedule',
        witnesses,
        saved: entry.record.progress,
        save: (progress) => {
          const { ownRun } = entry.record;
          const isOutdated = ownRun !== undefined && ownRun.scheduledAt < progress.finishedMs;
          this.#update(entry, { progress, ownRun: isOutdated ? undefined : ownRun });
        },
        overrunChanged: () => {
          const current = this.#entries.get(name);
          if (current !== undefined) this.#warn(current);
        },
      }),
    };
  }

  async #run(task: ScheduledTask, event: ScheduleEvent): Promise<boolean> {
    let problem: string | undefined;
    try {
      await task.run(event);
    } catch (error) {
      if (this.#context.signal.aborted) return false;
      problem = reasonOf(error).slice(0, reasonLimit);
    }
    this.#recordRun(task.name, { scheduledAt: event.scheduledAt, problem });
    return true;
  }

  #recordRun(name: string, ownRun: TaskRecord['ownRun']): void {
    // The task may have been removed, paused or given another schedule in the meantime.
    const entry = this.#entries.get(name);
    if (entry !== undefined && !entry.record.isPaused) this.#update(entry, { ownRun });
  }

  #update(entry: Entry, changes: Partial<TaskRecord>): void {
    if (this.#entries.get(entry.record.name) !== entry) return;
    entry.record = { ...entry.record, ...changes };
    this.#save();
    this.#warn(entry);
  }

  #warn({ record, schedule }: Entry): void {
    const problem =
      typeof schedule === 'string' ? `its schedule is invalid: ${schedule}` : undefined;
    const failure = record.isPaused ? undefined : record.ownRun?.problem;
    const overrun = this.#schedules.schedulerOf(record.name)?.overrun;
    this.#context.services.warn(record.name, problem ?? overrun ?? failure);
  }

  /** Tasks keep running on a full disk. */
  #save(): void {
    const records = [...this.#entries.values()].map(({ record }) => record);
    if (!isDeepStrictEqual(records, this.#file.value)) void this.#file.save(records);
  }
}

function lastRunOf({ ownRun, progress }: TaskRecord): ScheduledTaskState['lastRun'] {
  if (ownRun !== undefined) {
    const { scheduledAt, problem } = ownRun;
    return { scheduledAt, result: problem === undefined ? 'succeeded' : 'failed' };
  }
  return progress.finishedMs > 0
    ? { scheduledAt: progress.finishedMs, result: 'unknown' }
    : undefined;
}
