import type { SerfContext } from './context.js';
import { type Gap, Gaps } from './gaps.js';
import { LamportClock } from './lamport-clock.js';
import { LamportWindow, type WindowRules, type WindowSlot } from './lamport-window.js';

const names = { userEvent: 'user events', query: 'queries' } as const;

/** The size of Serf's window, in Lamport times (protocol/serf §13.2, §14.4). */
export const serfSlots = 512;

/** The size to which this node's window grows during a burst (protocol/serf §13.4). */
const wideSlots = 32_768;

/** How long a message that has left Serf's window stays in this node's. */
const wideMs = 120_000;

/** Deduplicates events or queries within a window of recent Lamport times. */
export class SeenMessages<Item> {
  readonly clock = new LamportClock();
  readonly #context: SerfContext;
  readonly #kind: keyof typeof names;
  readonly #window: LamportWindow<Item>;
  readonly #gaps = new Gaps();
  #hasStarted = false;
  #minimum = 0;
  #tooOld = 0;

  constructor(
    context: SerfContext,
    kind: keyof typeof names,
    rules: Omit<WindowRules<Item>, 'slots'>,
  ) {
    this.#context = context;
    this.#kind = kind;
    this.#window = new LamportWindow({ ...rules, slots: wideSlots });
  }

  /** Number of messages that were lost, because they first arrived when they were too old. */
  get tooOld(): number {
    return this.#tooOld;
  }

  /** The gaps that could still be filled, earliest first. */
  gaps(): Readonly<Gap>[] {
    return this.#gaps.all.filter(({ to }) => to > this.#window.start);
  }

  /** When the latest gap that still exists was found. */
  get lastGapMs(): number {
    return this.#gaps.all.at(-1)?.foundMs ?? Number.NEGATIVE_INFINITY;
  }

  /** The items that are still held, oldest Lamport time first. */
  held(): WindowSlot<Item>[] {
    return this.#window.filled();
  }

  /**
   * Silently drops messages with earlier Lamport times, which were sent before this node joined or
   * restarted.
   */
  ignoreBefore(ltime: number): void {
    if (!this.clock.accepts(ltime)) return;
    this.#minimum = Math.max(this.#minimum, ltime);
    this.#gaps.skipTo(ltime);
  }

  /**
   * Starts to follow a cluster whose clock has just been witnessed. Of its past, this node accepts no
   * more than Serf would, because an earlier process may have delivered that.
   */
  start(): void {
    this.#hasStarted = true;
    this.#window.forgetBefore(this.clock.time - serfSlots);
    this.#gaps.skipTo(this.clock.time);
  }

  /** Advances the clock past a message's time. Returns false if the message must be dropped. */
  witness(ltime: number): boolean {
    if (this.clock.witness(ltime)) return ltime >= this.#minimum;
    this.#context.refuse(`the Lamport time ${ltime} is out of range`);
    return false;
  }

  /** Records a message and returns whether it is new. `name` is only used for logging. */
  add(ltime: number, item: Item, name: string): boolean {
    if (!this.#hasStarted) this.start();
    const { nowMs } = this.#context;
    const clockTime = this.clock.time;
    const verdict = this.#window.add(ltime, item, clockTime, nowMs);
    if (verdict === 'known') return false;
    if (verdict === 'full') {
      this.#context.refuse(`too many ${names[this.#kind]} at Lamport time ${ltime}`);
    }
    // Any other old message is a duplicate, or was sent before this node joined.
    if (this.#gaps.fill(ltime, nowMs) && verdict === 'old') {
      this.#tooOld += 1;
      const kind = this.#kind;
      this.#context.emit({ type: 'report', code: 'tooOld', kind, name, ltime, clockTime });
    }
    return verdict === 'new';
  }

  /** Shrinks the window back to Serf's, some time after a burst. */
  expire(): void {
    const serfStart = this.clock.time - serfSlots;
    const expiredMs = this.#context.nowMs - wideMs;
    if (this.#window.start >= serfStart) return;
    const last = this.held().findLast(
      ({ ltime, addedMs }) => ltime < serfStart && addedMs < expiredMs,
    );
    if (last !== undefined) this.#window.forgetBefore(last.ltime + 1);
  }
}
