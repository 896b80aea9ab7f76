import type { LogLevel } from '@tserf/core';
import {
  after,
  formatGoDuration,
  pause,
  printable,
  within,
  withSignal,
} from '@tserf/core/internal';
import { eventText, type HandlerEvent } from '../node/events/event-pattern.js';
import { RareLog } from '../system/log/rare-log.js';
import { reasonOf } from '../system/reason-of.js';
import { type DropReason, RecentDrops } from './drops.js';
import type { HandlerConfig } from './handler-config.js';

/** Handles one event. Rejects on failure, and must settle soon after `signal` is aborted. */
export type RunHandler = (event: HandlerEvent, signal: AbortSignal) => Promise<void>;

/** A handler failure, with the output produced up to that point. */
export class HandlerError extends Error {
  override readonly name = 'HandlerError';
  readonly output: string;

  constructor(message: string, output: string) {
    super(message);
    this.output = output;
  }
}

export interface QueueOptions
  extends Pick<HandlerConfig, 'timeoutMs' | 'concurrency' | 'queueLimit' | 'retry'> {
  readonly name: string;
  /** Logs refer to a handler by kind and name, as in `script './deploy.sh'`. */
  readonly kind: 'script' | 'plugin';
  /** Awaited before each run. This time does not count against the timeout. */
  readonly ready?: () => Promise<unknown>;
  /** A run that takes longer than this is considered hung (see `add`). Default: no limit. */
  readonly hungMs?: number;
  /**
   * How long after its timeout a function that ignores its signal may keep blocking the queue.
   * Default: 10 seconds.
   */
  readonly abortLimitMs?: number;
}

export interface QueueHost {
  log(level: LogLevel, text: string): void;
  /** Aborted when the agent shuts down, which cancels all runs and prevents new ones. */
  readonly ending: AbortSignal;
  /** Called after a drop that is a warning. */
  readonly troubled?: (() => void) | undefined;
}

/** A warning is logged for runs that take longer than this, unless the handler has a timeout. */
const longRunMs = 30_000;

const dropLines: Record<DropReason, string> = {
  full: 'Queue is full, dropping events',
  expired: 'Dropping expired queries from the queue',
  'not kept': 'Queue is full, not keeping events for a failover',
  abandoned: 'Dropping events that were handed on too often',
};

type Result = 'succeeded' | 'failed' | 'timed out';

/** Times are milliseconds since the epoch. */
export interface HandlerState {
  readonly name: string;
  readonly kind: string;
  /** Number of events in progress, including those waiting for a retry. */
  readonly running: number;
  /** Start time of the oldest event in progress. */
  readonly runningSince: number | undefined;
  readonly waiting: number;
  /** A run has taken longer than `hungMs`. */
  readonly isHung: boolean;
  readonly succeeded: number;
  readonly failed: number;
  readonly timedOut: number;
  readonly retried: number;
  readonly dropped: number;
  readonly lastResult: Result | undefined;
  readonly lastResultAt: number | undefined;
  readonly lastError: string | undefined;
  readonly lastErrorAt: number | undefined;
}

/** Consecutive scheduled runs that have failed, each after all its retries. */
export interface FailedRuns {
  readonly count: number;
  readonly reason: string | undefined;
}

interface Job {
  readonly event: HandlerEvent;
  /** Resolves the promise that `add` returned. */
  readonly done: (isFinished: boolean) => void;
}

/**
 * The event queue of one handler. It applies the same queue limit, timeout, retries, concurrency
 * and counters to any kind of handler function.
 */
export class HandlerQueue {
  readonly #options: QueueOptions;
  readonly #run: RunHandler;
  readonly #host: QueueHost;
  readonly #label: string;
  readonly #rareLog: RareLog;
  readonly #counters = { succeeded: 0, failed: 0, timedOut: 0, retried: 0, dropped: 0 };
  readonly #waiting: Job[] = [];
  #recentDrops = new RecentDrops();
  /** Start time of each event in progress. */
  readonly #running = new Map<Job, number>();
  #failedRuns: FailedRuns | undefined;
  #isHung = false;
  #hasWarned = false;
  #isRemoved = false;
  #successor: HandlerQueue | undefined;
  /** Whether the most recent result came from a declared query that failed. */
  #hasQueryFailed = false;
  #last: Pick<HandlerState, 'lastResult' | 'lastResultAt' | 'lastError' | 'lastErrorAt'> = {
    lastResult: undefined,
    lastResultAt: undefined,
    lastError: undefined,
    lastErrorAt: undefined,
  };

  constructor(options: QueueOptions, run: RunHandler, host: QueueHost) {
    this.#options = options;
    this.#run = run;
    this.#host = host;
    this.#label = `${options.kind} '${options.name}'`;
    this.#rareLog = new RareLog(host.log);
  }

  get failedRuns(): FailedRuns | undefined {
    return this.#failedRuns;
  }

  /** Describes the events that were dropped in the last few minutes, if any. */
  get dropWarning(): string | undefined {
    return this.#recentDrops.warning(performance.now());
  }

  get state(): HandlerState {
    const { name, kind } = this.#options;
    const [runningSince] = this.#running.values();
    return {
      name,
      kind,
      running: this.#running.size,
      runningSince,
      waiting: this.#waiting.length,
      isHung: this.#isHung,
      ...this.#counters,
      ...this.#last,
    };
  }

  /**
   * Enqueues an event. Resolves to true once the handler has succeeded or exhausted its retries,
   * and to false if the event is dropped or the agent shuts down. While a run is hung, the promises
   * of the events behind it resolve early, but those events stay in the queue.
   */
  add(event: HandlerEvent, queueLimit = this.#options.queueLimit): Promise<boolean> {
    const { concurrency } = this.#options;
    if (this.#isClosed) return this.#successor?.add(event, queueLimit) ?? Promise.resolve(false);
    if (this.#running.size >= concurrency && this.#waiting.length >= queueLimit) {
      this.drop('full');
      return Promise.resolve(false);
    }
    return new Promise((done) => {
      this.#waiting.push({ event, done });
      if (this.#isHung) done(false);
      this.#startNext();
    });
  }

  /**
   * Records the result of a declared query, which runs outside this queue. Dashboards and other
   * members send such queries constantly, and counting them would inflate the counters and mask
   * failed events. A success is therefore recorded only if `isRun` is set or the previous result
   * was a failed query.
   */
  countQuery(result: Result, { isRun = false, error }: { isRun?: boolean; error?: string }): void {
    if (result === 'succeeded' && !isRun && !this.#hasQueryFailed) return;
    this.#count(result, error);
    this.#hasQueryFailed = result !== 'succeeded';
  }

  /** Counts an event or query that the handler will not get. */
  drop(reason: DropReason): void {
    this.#counters.dropped += 1;
    if (this.#recentDrops.add(reason, performance.now())) this.#host.troubled?.();
    this.#rareLog.write('WARN', `agent: ${dropLines[reason]} for ${this.#label}`);
  }

  /**
   * Retires the queue after its handler was removed or reconfigured. Runs in progress continue but
   * are not retried. A successor inherits the queued events and the counters.
   */
  remove(successor?: HandlerQueue): void {
    this.#isRemoved = true;
    const waiting = this.#waiting.splice(0);
    if (successor !== undefined) {
      this.#successor = successor;
      Object.assign(successor.#counters, this.#counters);
      successor.#recentDrops = this.#recentDrops;
      successor.#last = this.#last;
      successor.#waiting.push(...waiting);
      for (const _ of waiting) successor.#startNext();
      return;
    }
    for (const { done } of waiting) done(false);
    if (waiting.length === 0) return;
    const text = `agent: Removed ${this.#label} and dropped ${waiting.length} queued event(s)`;
    this.#host.log('WARN', text);
  }

  get #isClosed(): boolean {
    return this.#isRemoved || this.#host.ending.aborted;
  }

  #startNext(): void {
    if (this.#running.size >= this.#options.concurrency || this.#isClosed) return;
    const job = this.#nextJob();
    if (job === undefined) return;
    this.#running.set(job, Date.now());
    void this.#handle(job.event).then((isFinished) => {
      this.#running.delete(job);
      job.done(isFinished);
      this.#startNext();
    });
  }

  /**
   * Takes the next job from the queue. Expired queries are skipped for plugins, but scripts still
   * run for them, as in Serf.
   */
  #nextJob(): Job | undefined {
    for (;;) {
      const job = this.#waiting.shift();
      if (job === undefined || this.#options.kind === 'script') return job;
      if (!isPastDeadline(job.event, 0)) return job;
      this.drop('expired');
      job.done(false);
    }
  }

  async #handle(event: HandlerEvent): Promise<boolean> {
    const { retry } = this.#options;
    for (let attempt = 1; ; attempt += 1) {
      const result = await this.#attempt(event);
      if (result === 'succeeded') {
        if (event.type === 'schedule') this.#failedRuns = undefined;
        return true;
      }
      if (this.#isClosed) return false;
      const waitMs = Math.min(retry.delayMs * 2 ** (attempt - 1), retry.maxDelayMs);
      if (attempt > retry.attempts || isPastDeadline(event, waitMs)) {
        const text = `agent: Gave up on ${eventText(event)} for ${this.#label} (attempts: ${attempt})`;
        if (retry.attempts > 0) this.#host.log('ERR', text);
        if (event.type === 'schedule')
          this.#failedRuns = {
            count: (this.#failedRuns?.count ?? 0) + 1,
            reason: this.#last.lastError,
          };
        return true;
      }
      await pause(waitMs, this.#host.ending);
      if (this.#isClosed) return false;
      this.#counters.retried += 1;
    }
  }

  async #attempt(event: HandlerEvent): Promise<Result> {
    const { ready, timeoutMs = Infinity, hungMs = Infinity } = this.#options;
    const { abortLimitMs = 10_000 } = this.#options;
    try {
      if (ready !== undefined) await ready();
    } catch (error) {
      return this.#finish('failed', error);
    }
    const hasLimit = Math.min(timeoutMs, hungMs) < Infinity;
    const timers = [
      after(hungMs, () => this.#markHung()),
      after(hasLimit ? Infinity : longRunMs, () => this.#warnSlow(event)),
    ];
    return withSignal([this.#host.ending], timeoutMs, async (signal) => {
      try {
        const run = this.#run(event, signal).then(() => true);
        if (!(await within(timeoutMs + abortLimitMs, run, false))) {
          const late = `which is still running ${formatGoDuration(abortLimitMs)} after its timeout`;
          this.#host.log('WARN', `agent: No longer waiting for ${this.#label}, ${late}`);
        }
        return this.#finish(signal.aborted ? 'timed out' : 'succeeded');
      } catch (error) {
        return this.#finish(signal.aborted ? 'timed out' : 'failed', error);
      } finally {
        for (const timer of timers) timer.cancel();
      }
    });
  }

  #finish(result: Result, error?: unknown): Result {
    this.#isHung = false;
    this.#hasQueryFailed = false;
    return this.#count(result, error);
  }

  #count(result: Result, error: unknown): Result {
    // A run that is aborted by shutdown does not count as a failure.
    if (this.#host.ending.aborted) return result;
    const nowMs = Date.now();
    this.#last = { ...this.#last, lastResult: result, lastResultAt: nowMs };
    this.#counters[result === 'timed out' ? 'timedOut' : result] += 1;
    if (result === 'succeeded') return result;
    const { timeoutMs = 0 } = this.#options;
    const reason =
      result === 'timed out' ? `timed out after ${formatGoDuration(timeoutMs)}` : reasonOf(error);
    this.#last = { ...this.#last, lastError: reason, lastErrorAt: nowMs };
    this.#host.log('ERR', `agent: Error invoking ${this.#label}: ${reason}`);
    for (const line of error instanceof HandlerError ? lastLines(error.output) : []) {
      this.#host.log('ERR', `agent: Output of ${this.#label}: ${line}`);
    }
    return result;
  }

  /** Warns only once, because some handlers are legitimately slow. */
  #warnSlow(event: HandlerEvent): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const what = `${this.#label} after ${formatGoDuration(longRunMs)}: ${eventText(event)}`;
    this.#host.log(
      'WARN',
      `agent: Still waiting for ${what} (set a timeout to limit how long it can run)`,
    );
  }

  #markHung(): void {
    this.#isHung = true;
    const text = `agent: The ${this.#label} is still running; other handlers will no longer wait for it`;
    this.#host.log('WARN', text);
    for (const { done } of this.#waiting) done(false);
  }
}

/** Whether a query's sender will have stopped listening after `waitMs`. */
function isPastDeadline(event: HandlerEvent, waitMs: number): boolean {
  return event.type === 'query' && Date.now() + waitMs >= event.deadline;
}

/** How much of a failed handler's output is logged: enough for a Node.js stack trace. */
const shown = { lines: 15, lineLength: 500 };

function lastLines(output: string): string[] {
  return output
    .split(/\r?\n/)
    .filter((line) => line.trim() !== '')
    .slice(-shown.lines)
    .map((line) => printable(line.slice(0, shown.lineLength)));
}
