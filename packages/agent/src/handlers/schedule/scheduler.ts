/*
 * Runs one handler on its schedule. See docs/guides/leader.md for the guarantees.
 *
 * The scheduler is level-triggered: a run is due while a scheduled time lies between the cursor
 * (`Progress`) and now. The cursor moves only when a run has finished, here or on another member.
 * If a member crashes before finishing a run, that run is still due on the member that takes over.
 *
 *   owner                          its successors                 any standby
 *     |-- exchange (before a run) -->|                               |   is the run finished or in progress elsewhere?
 *     |   run                        |                               |
 *     |-- exchange (after it) ------>|                               |
 *     |<------------------ exchange (while a run seems overdue) -----|   the standby catches up, or a restarted owner learns what is due
 */

import { after, pause, printable } from '@tserf/core/internal';
import type { ScheduleEvent } from '../../node/events/event-pattern.js';
import type { Log } from '../../system/log/log-record.js';
import { RareLog } from '../../system/log/rare-log.js';
import type { Supervise } from '../../system/supervisor.js';
import { TserfError } from '../../system/tserf-error.js';
import { witnessCount, witnessesAmong } from '../single/witnesses.js';
import type { Schedule } from './schedule.js';

/** What a member knows about the runs of a handler. Times are milliseconds since the epoch. */
export interface Progress {
  /**
   * The earliest time at which any member is known to have had this schedule configured. Earlier
   * occurrences are not backfilled.
   */
  readonly sinceMs: number;
  /**
   * The scheduled time of the latest run that any member is known to have finished; 0 if there is
   * none.
   */
  readonly finishedMs: number;
  /** Whether this member is running the handler now. */
  readonly isRunning: boolean;
}

/**
 * Another member's progress. `absent` means that it doesn't have this handler with this schedule,
 * and `silent` that it didn't respond.
 */
export type PeerReply = Progress | 'absent' | 'silent';

type Cursor = Omit<Progress, 'isRunning'>;

/** The defaults suit an entry of `handlers:`. */
export interface SchedulerOptions {
  /** The subject of log lines. */
  readonly label?: string;
  /** What the log says about an owner that is `absent`. */
  readonly absence?: string;
  /** Number of members that are consulted before a run and notified after it. */
  readonly witnesses?: number;
  /** Where to continue. By default, the schedule starts now. */
  readonly saved?: Cursor;
  /** Called whenever the cursor may have moved. */
  save?(cursor: Cursor): void;
  /** A run that this node had started, but not finished, before it restarted. */
  readonly interrupted?: { readonly scheduledAt: number; readonly isRepeat: boolean };
  /** Awaited before each run. */
  starting?(scheduledAt: number): Promise<void>;
  /** Called when `overrun` has changed. */
  overrunChanged?(): void;
}

export interface SchedulerHost extends SchedulerOptions {
  /** The name of the handler. */
  readonly name: string;
  /** The name of this node. */
  self(): string;
  /**
   * The members that may run the handler, in failover order. Without `single`, this is at most the
   * local node.
   */
  candidates(): readonly string[];
  /** The members that have moved to the end of the order, because they are unfit. */
  unfit(): ReadonlySet<string>;
  /** While this is false, a due run waits, and this node keeps its place among the candidates. */
  isReady(): boolean;
  /**
   * Sends this node's progress to a member, and resolves to that member's progress. Never rejects.
   */
  exchange(member: string, own: Progress): Promise<PeerReply>;
  /**
   * Resolves to true once the handler has succeeded or exhausted its retries, and to false if the
   * run was dropped or interrupted.
   */
  run(event: ScheduleEvent): Promise<boolean>;
  readonly log: Log;
  readonly supervise: Supervise;
}

/**
 * Maximum sleep time. Timers don't react to wall-clock or membership changes, so the scheduler has
 * to poll.
 */
const tickMs = 1_000;

/**
 * Before asking about an overdue run, a standby waits this long for each member that is ahead of it
 * in the failover order. This staggers the standbys' requests.
 */
const standbyMs = 5_000;

const defaultAbsence = 'does not have this handler with this schedule';

/**
 * A run that is still going when the next one has been due for a whole period is a warning. These
 * are the limits of that delay.
 */
const overrunMs = { least: 10_000, most: 600_000 };

/**
 * Finish times that are further in the future than this are ignored. They come from a skewed clock,
 * and would otherwise suspend the schedule.
 */
const clockSkewLimitMs = 60_000;

export class Scheduler {
  readonly #schedule: Schedule;
  readonly #host: SchedulerHost;
  readonly #rareLog: RareLog;
  readonly #stopping = new AbortController();
  #sinceMs: number;
  #finishedMs: number;
  /** The time of an interrupted run that has to be made up for, or 0. */
  #interruptedMs = 0;
  #isRunning = false;
  #overrun: string | undefined;
  /** When this node, as a standby, last polled the members ahead of it. */
  #askedMs = 0;
  /**
   * Caches the due time, because evaluating a cron expression in a time zone is too slow to do on
   * every tick.
   */
  #due: { readonly cursorMs: number; readonly atMs: number } | undefined;

  constructor(schedule: Schedule, host: SchedulerHost) {
    this.#schedule = schedule;
    this.#host = host;
    this.#rareLog = new RareLog(host.log);
    this.#sinceMs = host.saved?.sinceMs ?? Date.now();
    this.#finishedMs = host.saved?.finishedMs ?? 0;
    const { scheduledAt = 0, isRepeat } = host.interrupted ?? {};
    // It may be the run itself that ends the agent.
    if (isRepeat)
      this.#warn(`skips its run for ${timeText(scheduledAt)}, which was interrupted twice`);
    else if (scheduledAt <= Date.now()) this.#interruptedMs = scheduledAt;
  }

  /** The next scheduled time after now; `Infinity` if there is none. */
  get nextMs(): number {
    return this.#schedule.next(Date.now());
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Says so if a run is still going long after the next one was due. */
  get overrun(): string | undefined {
    return this.#overrun;
  }

  /** Resolves after `stop`, once any run in progress has finished. */
  start(): Promise<void> {
    let hasFinishedRun = false;
    const waitMs = () =>
      hasFinishedRun ? Math.min(this.#dueMs - Date.now(), tickMs) : this.#sleepMs();
    const tick = async () => {
      hasFinishedRun = await this.#reconcile();
    };
    return this.#host.supervise(`the schedule of ${this.#host.name}`, tick, {
      wait: (signal) => pause(waitMs(), signal),
      waitsFirst: true,
      signal: this.#stopping.signal,
    });
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Merges another member's progress into this node's progress, and returns the result. */
  merge({ sinceMs, finishedMs }: Progress): Progress {
    this.#sinceMs = Math.min(this.#sinceMs, sinceMs);
    if (finishedMs <= Date.now() + clockSkewLimitMs)
      this.#finishedMs = Math.max(this.#finishedMs, finishedMs);
    this.#save();
    return this.#progress;
  }

  /**
   * Runs `work` outside the schedule, and keeps scheduled runs from starting meanwhile. If it
   * succeeds, it counts as the latest run.
   *
   * @throws {TserfError} `CONFLICT` if a run is in progress.
   */
  async runNow(work: (event: ScheduleEvent) => Promise<void>): Promise<void> {
    const conflict = new TserfError('CONFLICT', 'it is already running');
    if (this.#isRunning) throw conflict;
    const scheduledAt = Date.now();
    this.#isRunning = true;
    try {
      if (await this.#isRunningOn(this.#others)) throw conflict;
      await work({ type: 'schedule', scheduledAt });
    } finally {
      this.#isRunning = false;
    }
    await this.#finish(scheduledAt);
  }

  #save(): void {
    this.#host.save?.({ sinceMs: this.#sinceMs, finishedMs: this.#finishedMs });
  }

  get #progress(): Progress {
    return { sinceMs: this.#sinceMs, finishedMs: this.#finishedMs, isRunning: this.#isRunning };
  }

  /** The earliest scheduled time that still needs a run. */
  get #dueMs(): number {
    return this.#interruptedMs > this.#finishedMs ? this.#interruptedMs : this.#regularDueMs;
  }

  get #regularDueMs(): number {
    const cursorMs = Math.max(this.#sinceMs, this.#finishedMs);
    if (this.#due?.cursorMs !== cursorMs)
      this.#due = { cursorMs, atMs: this.#schedule.next(cursorMs) };
    return this.#due.atMs;
  }

  #sleepMs(): number {
    const leftMs = this.#dueMs - Date.now();
    return leftMs > 0 ? Math.min(leftMs, tickMs) : tickMs;
  }

  /**
   * Runs the handler if a run is due and it is this node's turn. Resolves to whether a run
   * finished.
   */
  async #reconcile(): Promise<boolean> {
    const nowMs = Date.now();
    this.#followClock(nowMs);
    if (nowMs < this.#dueMs || !this.#host.isReady()) return false;
    const candidates = this.#host.candidates();
    const rank = candidates.indexOf(this.#host.self());
    if (rank === -1) {
      // Advance the cursor, so that missed runs don't accumulate while `where` doesn't match this
      // node.
      this.#sinceMs = nowMs;
      this.#interruptedMs = 0;
      this.#save();
      return false;
    }
    if (rank > 0 && !(await this.#areAllAbsent(candidates.slice(0, rank)))) return false;
    // Check with the successors first, because one of them may have been the owner before a
    // membership change.
    if (await this.#isRunningOn(candidates.slice(rank + 1))) return false;
    if (this.#isRunning || Date.now() < this.#dueMs || this.#stopping.signal.aborted) return false;
    return this.#host.isReady() && this.#run();
  }

  /** Clamps stored times in case the clock was set back. */
  #followClock(nowMs: number): void {
    this.#sinceMs = Math.min(this.#sinceMs, nowMs);
    this.#askedMs = Math.min(this.#askedMs, nowMs);
    if (this.#finishedMs > nowMs + clockSkewLimitMs) this.#finishedMs = nowMs;
  }

  /**
   * Whether none of the members ahead of this node has the handler configured. An unresponsive
   * member keeps its place in line until it is declared failed.
   */
  async #areAllAbsent(ahead: readonly string[]): Promise<boolean> {
    if (Date.now() < Math.max(this.#dueMs, this.#askedMs) + ahead.length * standbyMs) return false;
    this.#askedMs = Date.now();
    for (const member of ahead) {
      const reply = await this.#exchange(member);
      if (reply === 'silent')
        this.#warn(
          `is waiting for '${member}', which is not responding (that member is down or runs Serf)`,
        );
      if (reply !== 'absent') return false;
    }
    const { absence = defaultAbsence } = this.#host;
    this.#warn(`is running late because its owner '${ahead[0]}' ${absence}`);
    return true;
  }

  async #run(): Promise<boolean> {
    const dueMs = this.#dueMs;
    const isRegular = Date.now() >= this.#regularDueMs;
    const scheduledAt = isRegular ? Math.max(dueMs, this.#schedule.latest(Date.now())) : dueMs;
    if (scheduledAt === this.#interruptedMs)
      this.#warn(`repeats its run for ${timeText(scheduledAt)}, which a restart has interrupted`);
    if (scheduledAt > dueMs) this.#warn('is behind schedule; missed runs are combined into one');
    this.#isRunning = true;
    const timer = after(this.#overrunDelayMs(), () =>
      this.#setOverrun(
        `its run for ${timeText(scheduledAt)} is still going, and holds up the later ones (end it, and set a timeout to limit later runs)`,
      ),
    );
    await this.#host.starting?.(scheduledAt);
    const isFinished = await this.#host.run({ type: 'schedule', scheduledAt });
    timer.cancel();
    this.#setOverrun(undefined);
    this.#isRunning = false;
    if (isFinished) await this.#finish(scheduledAt);
    return isFinished;
  }

  #overrunDelayMs(): number {
    const { nextMs } = this;
    if (nextMs === Infinity) return Infinity;
    const periodMs = this.#schedule.next(nextMs) - nextMs;
    return nextMs - Date.now() + Math.min(overrunMs.most, Math.max(overrunMs.least, periodMs));
  }

  #setOverrun(overrun: string | undefined): void {
    if (overrun === this.#overrun) return;
    this.#overrun = overrun;
    this.#host.overrunChanged?.();
  }

  async #finish(scheduledAt: number): Promise<void> {
    this.#finishedMs = Math.max(this.#finishedMs, scheduledAt);
    this.#save();
    await this.#exchangeWith(this.#others);
  }

  get #others(): string[] {
    return this.#host.candidates().filter((name) => name !== this.#host.self());
  }

  async #isRunningOn(members: readonly string[]): Promise<boolean> {
    const replies = await this.#exchangeWith(members);
    return replies.some((reply) => typeof reply === 'object' && reply.isRunning);
  }

  #exchangeWith(members: readonly string[]): Promise<PeerReply[]> {
    const { witnesses = witnessCount } = this.#host;
    const asked = witnessesAmong(members, witnesses, this.#host.unfit());
    return Promise.all(asked.map((member) => this.#exchange(member)));
  }

  async #exchange(member: string): Promise<PeerReply> {
    const reply = await this.#host.exchange(member, this.#progress);
    if (typeof reply === 'object') this.merge(reply);
    return reply;
  }

  #warn(text: string): void {
    const { name, label = `agent: Scheduled handler '${name}'` } = this.#host;
    this.#rareLog.write('WARN', printable(`${label} ${text}`));
  }
}

function timeText(ms: number): string {
  return new Date(ms).toISOString();
}
