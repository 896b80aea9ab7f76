import type { SerfContext } from './context.js';
import { LamportClock } from './lamport-clock.js';
import { LamportRing, type RingRules } from './lamport-ring.js';

const names = { userEvent: 'user events', query: 'queries' } as const;

/**
 * Deduplicates events or queries within a window of recent Lamport times (protocol/serf §13.2,
 * §14.4).
 */
export class SeenMessages<Item> {
  readonly clock = new LamportClock();
  readonly #context: SerfContext;
  readonly #kind: keyof typeof names;
  readonly #ring: LamportRing<Item>;
  #minimum = 0;
  #tooOld = 0;

  constructor(context: SerfContext, kind: keyof typeof names, rules: RingRules<Item>) {
    this.#context = context;
    this.#kind = kind;
    this.#ring = new LamportRing(rules);
  }

  /** Number of messages that were too old to deduplicate. */
  get tooOld(): number {
    return this.#tooOld;
  }

  /** The items that are still held, oldest Lamport time first. */
  held(): ReturnType<LamportRing<Item>['filled']> {
    return this.#ring.filled();
  }

  /**
   * Silently drops messages with earlier Lamport times, which were sent before this node joined or
   * restarted.
   */
  ignoreBefore(ltime: number): void {
    if (this.clock.accepts(ltime)) this.#minimum = Math.max(this.#minimum, ltime);
  }

  /** Advances the clock past a message's time. Returns false if the message must be dropped. */
  witness(ltime: number): boolean {
    if (this.clock.witness(ltime)) return ltime >= this.#minimum;
    this.#context.refuse(`the Lamport time ${ltime} is out of range`);
    return false;
  }

  /** Records a message and returns whether it is new. `name` is only used for logging. */
  add(ltime: number, item: Item, name: string): boolean {
    const clockTime = this.clock.time;
    const verdict = this.#ring.add(ltime, item, clockTime);
    if (verdict === 'full') {
      this.#context.refuse(`too many ${names[this.#kind]} at Lamport time ${ltime}`);
    }
    if (verdict === 'old') {
      this.#tooOld += 1;
      const kind = this.#kind;
      this.#context.emit({ type: 'report', code: 'tooOld', kind, name, ltime, clockTime });
    }
    return verdict === 'new';
  }
}
