import { after, reasonOf, type Timer, withSignal } from '@tserf/agent/plugin';
import type { Notice } from './notices.js';

/** Where messages go. */
export interface Channel {
  /** For the log, without secrets. */
  readonly name: string;
  /** Whether the service keeps a list of open problems. */
  readonly isIncident: boolean;
  /** Rejects with a RefusedError when another attempt makes no sense, except with a short message. */
  send(notices: readonly Notice[], how: { isShort?: boolean; signal: AbortSignal }): Promise<void>;
}

/** The size of a short message, which fits everywhere. */
export const shortBytes = 500;

/** The channel will not accept this message, however often it is sent. */
export class RefusedError extends Error {}

/** How long the first notice waits for others, and the shortest time between two messages with the same news. */
type Periods = Readonly<Record<'collect' | 'quiet', number>>;

/** Called after each attempt: with the reason if it has failed, and whether the message was dropped. */
export type Report = (problem?: string, isDropped?: boolean) => void;

/** Beyond it, the oldest are dropped. */
const noticeLimit = 10_000;
const retryMs = 30_000;
const sendLimitMs = 20_000;
/** The agent waits two seconds for a plugin when it ends. */
const farewellMs = 1_500;

/** Sends notices over one channel: few messages, each with everything that has happened to its subjects since the last one. */
export class Notifier {
  readonly #channel: Channel;
  readonly #periods: Periods;
  readonly #report: Report;
  #notices: readonly Notice[] = [];
  #timer: Timer | undefined;
  /** When the timer fires. */
  #dueMs = Number.POSITIVE_INFINITY;
  #sending: Promise<void> | undefined;
  /** After a failure: no message before this time. */
  #retryAtMs = 0;
  /** By news: the end of its quiet period. */
  readonly #quietUntilMs = new Map<string, number>();

  constructor(channel: Channel, periods: Periods, report: Report) {
    this.#channel = channel;
    this.#periods = periods;
    this.#report = report;
  }

  add(notices: readonly Notice[]): void {
    this.#notices = [...this.#notices, ...notices].slice(-noticeLimit);
    this.#schedule(notices);
  }

  /** Sends what waits, and ends. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    await this.#sending;
    this.#timer?.cancel();
    if (this.#notices.length > 0) await this.#send(Number.POSITIVE_INFINITY, farewellMs);
  }

  /** `notices`: those that the timer does not know yet. */
  #schedule(notices = this.#notices): void {
    if (notices.length === 0 || this.#sending !== undefined) return;
    const nowMs = performance.now();
    const readyMs = Math.min(...notices.map((notice) => this.#readyMs(notice)));
    const dueMs = Math.max(nowMs + this.#periods.collect, readyMs, this.#retryAtMs);
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    this.#timer?.cancel();
    this.#timer = after(dueMs - nowMs, () => {
      this.#dueMs = Number.POSITIVE_INFINITY;
      this.#sending = this.#send(performance.now(), sendLimitMs).finally(() => {
        this.#sending = undefined;
        this.#schedule();
      });
    });
  }

  #readyMs(notice: Notice): number {
    return this.#quietUntilMs.get(newsOf(notice)) ?? 0;
  }

  /** Sends everything about the subjects that have news whose quiet period is over by `timeMs`. */
  async #send(timeMs: number, limitMs: number): Promise<void> {
    const ready = this.#notices.filter((notice) => this.#readyMs(notice) <= timeMs);
    const subjects = new Set(ready.map(({ subject }) => subject));
    const notices = this.#notices.filter(({ subject }) => subjects.has(subject));
    this.#notices = this.#notices.filter(({ subject }) => !subjects.has(subject));
    const isDone = await withSignal([], limitMs, (signal) => this.#deliver(notices, signal));
    const nowMs = performance.now();
    if (!isDone) {
      this.#notices = [...notices, ...this.#notices].slice(-noticeLimit);
      this.#retryAtMs = nowMs + retryMs;
      return;
    }
    for (const [news, endMs] of this.#quietUntilMs)
      if (endMs <= nowMs) this.#quietUntilMs.delete(news);
    for (const notice of notices)
      this.#quietUntilMs.set(newsOf(notice), nowMs + this.#periods.quiet);
  }

  /** Resolves to whether the message was sent or dropped, and not kept for another attempt. */
  async #deliver(notices: readonly Notice[], signal: AbortSignal): Promise<boolean> {
    try {
      await this.#channel.send(notices, { signal }).catch((error) => {
        if (!(error instanceof RefusedError)) throw error;
        return this.#channel.send(notices, { isShort: true, signal });
      });
      this.#report();
      return true;
    } catch (error) {
      const isDropped = error instanceof RefusedError;
      const problem = `cannot send to ${this.#channel.name}: ${reasonOf(error)}`;
      this.#report(isDropped ? `${problem}; the message was dropped` : problem, isDropped);
      return isDropped;
    }
  }
}

/** A failure and the return after it are different news, and so are two events with different texts. */
function newsOf({ subject, what, isProblem }: Notice): string {
  return `${isProblem ?? what} ${subject}`;
}
