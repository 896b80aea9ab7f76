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
import type { HandlerConfig } from './handler-config.js';

/** Handles one event. Rejects when that fails, and ends soon after `signal` is aborted. */
export type RunHandler = (event: HandlerEvent, signal: AbortSignal) => Promise<void>;

/** Why a handler failed, and what it had written until then. */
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
  /** The log calls a handler by its kind and name: `script './deploy.sh'`. */
  readonly kind: 'script' | 'plugin';
  /** Awaited before each run. This time does not count against the timeout. */
  readonly ready?: () => Promise<unknown>;
  /** A run that takes longer is considered hung, which `add` explains. Default: never. */
  readonly hungMs?: number;
  /** A function that ignores its signal blocks its queue no longer than this after the timeout. Default: 10 seconds. */
  readonly abortLimitMs?: number;
}

export interface QueueHost {
  log(level: LogLevel, text: string): void;
  /** Aborted when the agent ends. Aborts every run, and no further one starts. */
  readonly ending: AbortSignal;
}

/** The log mentions a run that takes longer, unless the handler has a timeout. */
const longRunMs = 30_000;

type Result = 'succeeded' | 'failed' | 'timed out';

/** Times are milliseconds since the epoch. */
export interface HandlerState {
  readonly name: string;
  readonly kind: string;
  /** Events in progress, including those that wait for their next attempt. */
  readonly running: number;
  /** When the oldest event in progress began. */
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

interface Job {
  readonly event: HandlerEvent;
  /** Resolves the promise that `add` returned. */
  readonly done: (isFinished: boolean) => void;
}

/**
 * The events of one handler. Runs any function for them; queue limit, timeout, retries, concurrency and counters work the
 * same for all.
 */
export class HandlerQueue {
  readonly #options: QueueOptions;
  readonly #run: RunHandler;
  readonly #host: QueueHost;
  readonly #label: string;
  readonly #rareLog: RareLog;
  readonly #counters = { succeeded: 0, failed: 0, timedOut: 0, retried: 0, dropped: 0 };
  readonly #waiting: Job[] = [];
  /** When each event in progress began. */
  readonly #running = new Map<Job, number>();
  #isHung = false;
  #hasWarned = false;
  #isRemoved = false;
  /** Whether the last result is the failure of a declared query. */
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
    this.#rareLog = new RareLog((level, text) => host.log(level, text));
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
   * Resolves to true when the handler has succeeded or failed for good, and to false when the event was dropped or the agent ends.
   * While a run hangs, it resolves early for the events behind that run, which keep their places in the queue.
   */
  add(event: HandlerEvent): Promise<boolean> {
    const { concurrency, queueLimit } = this.#options;
    if (this.#isOver) return Promise.resolve(false);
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
   * Counts a declared query, which ran outside of this queue. Dashboards and other members ask all the time, and that must neither raise
   * the counters nor hide the failure of an event. So a success counts only with `isRun`, or if it follows a failed query.
   */
  countQuery(result: Result, { isRun = false, error }: { isRun?: boolean; error?: string }): void {
    if (result === 'succeeded' && !isRun && !this.#hasQueryFailed) return;
    this.#count(result, error);
    this.#hasQueryFailed = result !== 'succeeded';
  }

  /** Counts an event for which there is no room, or a query that waited past its sender's deadline. */
  drop(reason: 'full' | 'expired'): void {
    this.#counters.dropped += 1;
    const what =
      reason === 'full' ? 'Queue is full, dropping events' : 'Dropping expired queries waiting';
    this.#rareLog.write('WARN', `agent: ${what} for ${this.#label}`);
  }

  /**
   * The handler is no longer configured in this way. Runs in progress go on, but their retries are dropped. A successor gets the
   * waiting events and the counters.
   */
  remove(successor?: HandlerQueue): void {
    this.#isRemoved = true;
    const waiting = this.#waiting.splice(0);
    if (successor !== undefined) {
      Object.assign(successor.#counters, this.#counters);
      successor.#last = this.#last;
      successor.#waiting.push(...waiting);
      for (const _ of waiting) successor.#startNext();
      return;
    }
    for (const { done } of waiting) done(false);
    if (waiting.length === 0) return;
    const text = `agent: Removed ${this.#label}, waiting events dropped: ${waiting.length}`;
    this.#host.log('WARN', text);
  }

  get #isOver(): boolean {
    return this.#isRemoved || this.#host.ending.aborted;
  }

  #startNext(): void {
    if (this.#running.size >= this.#options.concurrency || this.#isOver) return;
    const job = this.#nextJob();
    if (job === undefined) return;
    this.#running.set(job, Date.now());
    void this.#handle(job.event).then((isFinished) => {
      this.#running.delete(job);
      job.done(isFinished);
      this.#startNext();
    });
  }

  /** A plugin skips queries whose senders have given up. A script runs for them, as in Serf. */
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
      if (result === 'succeeded') return true;
      if (this.#isOver) return false;
      const waitMs = Math.min(retry.delayMs * 2 ** (attempt - 1), retry.longestDelayMs);
      if (attempt > retry.attempts || isPastDeadline(event, waitMs)) {
        const text = `agent: Gave up on ${eventText(event)} for ${this.#label} (attempts: ${attempt})`;
        if (retry.attempts > 0) this.#host.log('ERR', text);
        return true;
      }
      await pause(waitMs, this.#host.ending);
      if (this.#isOver) return false;
      this.#counters.retried += 1;
    }
  }

  async #attempt(event: HandlerEvent): Promise<Result> {
    const { ready, timeoutMs = Infinity, hungMs = Infinity } = this.#options;
    const { abortLimitMs = 10_000 } = this.#options;
    try {
      if (ready !== undefined) await ready();
    } catch (error) {
      return this.#ended('failed', error);
    }
    const hasLimit = Math.min(timeoutMs, hungMs) < Infinity;
    const timers = [
      after(hungMs, () => this.#hangs()),
      after(hasLimit ? Infinity : longRunMs, () => this.#isLong(event)),
    ];
    return withSignal([this.#host.ending], timeoutMs, async (signal) => {
      try {
        const run = this.#run(event, signal).then(() => true);
        if (!(await within(timeoutMs + abortLimitMs, run, false))) {
          const late = `which still runs ${formatGoDuration(abortLimitMs)} after its timeout`;
          this.#host.log('WARN', `agent: Not waiting any longer for ${this.#label}, ${late}`);
        }
        return this.#ended(signal.aborted ? 'timed out' : 'succeeded');
      } catch (error) {
        return this.#ended(signal.aborted ? 'timed out' : 'failed', error);
      } finally {
        for (const timer of timers) timer.cancel();
      }
    });
  }

  #ended(result: Result, error?: unknown): Result {
    this.#isHung = false;
    this.#hasQueryFailed = false;
    return this.#count(result, error);
  }

  #count(result: Result, error: unknown): Result {
    // The agent's shutdown aborted it, which is no failure.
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

  /** Once: some handlers need that long. */
  #isLong(event: HandlerEvent): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const what = `${this.#label} after ${formatGoDuration(longRunMs)}: ${eventText(event)}`;
    this.#host.log('WARN', `agent: Still waiting for ${what} (a timeout would limit this)`);
  }

  #hangs(): void {
    this.#isHung = true;
    const text = `agent: Other handlers no longer wait for ${this.#label}, which still runs`;
    this.#host.log('WARN', text);
    for (const { done } of this.#waiting) done(false);
  }
}

/** The asker of a query no longer listens then. */
function isPastDeadline(event: HandlerEvent, waitMs: number): boolean {
  return event.type === 'query' && Date.now() + waitMs >= event.deadline;
}

/** What the log shows of the output of a failed handler. The stack trace of a Node.js program fits. */
const shown = { lines: 15, lineLength: 500 };

function lastLines(output: string): string[] {
  return output
    .split(/\r?\n/)
    .filter((line) => line.trim() !== '')
    .slice(-shown.lines)
    .map((line) => printable(line.slice(0, shown.lineLength)));
}
