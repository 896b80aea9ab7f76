import type { SerfContext } from './context.js';
import { type Gap, Gaps } from './gaps.js';
import { LamportClock } from './lamport-clock.js';
import { LamportRing, type RingRules, type RingSlot, type RingVerdict } from './lamport-ring.js';
import { WideWindow } from './wide-window.js';

const names = { userEvent: 'user events', query: 'queries' } as const;

/** The size of Serf's window, in Lamport times (protocol/serf §13.2, §14.4). */
export const serfSlots = 512;

export interface SeenRules<Item> extends Omit<RingRules<Item>, 'slots'> {
  /** A 32-bit hash of what `keyOf` returns. */
  digestOf(item: Item): number;
}

/**
 * Deduplicates events or queries. Within Serf's window, it keeps and compares the messages themselves.
 * For a burst, it has a much wider window of hashes.
 */
export class SeenMessages<Item> {
  readonly clock = new LamportClock();
  readonly #context: SerfContext;
  readonly #kind: keyof typeof names;
  readonly #ring: LamportRing<Item>;
  readonly #window = new WideWindow();
  readonly #digestOf: SeenRules<Item>['digestOf'];
  readonly #gaps = new Gaps();
  #hasStarted = false;
  #minimum = 0;
  #tooOld = 0;

  constructor(context: SerfContext, kind: keyof typeof names, rules: SeenRules<Item>) {
    this.#context = context;
    this.#kind = kind;
    this.#ring = new LamportRing({ ...rules, slots: serfSlots });
    this.#digestOf = rules.digestOf;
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

  /** The items of Serf's window, oldest Lamport time first. */
  held(): RingSlot<Item>[] {
    return this.#ring.filled();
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
    const verdict = this.#add(ltime, item);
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

  #add(ltime: number, item: Item): RingVerdict {
    const verdict = this.#ring.add(ltime, item, this.clock.time);
    if (verdict === 'known' || verdict === 'full') return verdict;
    const wide = this.#window.add(ltime, this.#digestOf(item));
    if (verdict === 'old') return wide;
    // Without its hash, the message would be new again once it has left the ring.
    if (wide === 'full') this.#window.forgetBefore(ltime + 1);
    return verdict;
  }
}
