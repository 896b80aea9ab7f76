import { createHash } from 'node:crypto';

export const second = 1_000;
export const minute = 60_000;

/** The wall-clock time at which each simulation starts. */
export const epochMs = Date.UTC(2030, 0, 1);

export interface Timer {
  readonly atMs: number;
  /** Timers that are due at the same time fire in creation order. */
  readonly order: number;
  /** Undefined once it is canceled. */
  fire: (() => void) | undefined;
}

/** Virtual time and seeded randomness. */
export class Clock {
  nowMs = 0;
  /** A binary min-heap. */
  readonly #timers: Timer[] = [];
  #created = 0;
  #state: number;

  constructor(seed: number) {
    const hash = createHash('sha256').update(`seed ${seed}`).digest();
    this.#state = 1 + (hash.readUInt32BE() % 2_147_483_646);
  }

  random(): number {
    this.#state = (48_271 * this.#state) % 2_147_483_647;
    return this.#state / 2_147_483_647;
  }

  chance(probability: number): boolean {
    return this.random() < probability;
  }

  between(low: number, high: number): number {
    return low + this.random() * (high - low);
  }

  pick<Value>(values: readonly Value[]): Value {
    return values[Math.floor(this.between(0, values.length))] as Value;
  }

  newId(): string {
    return Math.floor(this.between(0, 2 ** 52)).toString(36);
  }

  bytes(count: number): Buffer {
    return Buffer.from(Array.from({ length: count }, () => Math.floor(this.between(0, 256))));
  }

  after(ms: number, fire: () => void): Timer {
    const timers = this.#timers;
    const timer = { atMs: this.nowMs + Math.max(0, ms), order: this.#created++, fire };
    let index = timers.length;
    for (; index > 0; index = (index - 1) >> 1) {
      const parent = timers[(index - 1) >> 1] as Timer;
      if (isEarlier(parent, timer)) break;
      timers[index] = parent;
    }
    timers[index] = timer;
    return timer;
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** Advances time by `ms`, or less if `isDone` returns true after a timer. */
  async run(ms: number, isDone?: () => unknown): Promise<void> {
    const endMs = this.nowMs + ms;
    await new Promise(setImmediate);
    for (let fired = 1; !isDone?.(); fired += 1) {
      const timer = this.#takeDue(endMs);
      this.nowMs = timer?.atMs ?? endMs;
      if (timer === undefined) return;
      timer.fire?.();
      // A tick runs after all pending promise jobs, and is much cheaper than an event loop
      // iteration.
      await new Promise(fired % 10_000 === 0 ? setImmediate : process.nextTick);
    }
  }

  #takeDue(endMs: number): Timer | undefined {
    for (let first = this.#timers[0]; first && first.atMs <= endMs; first = this.#timers[0]) {
      this.#removeFirst();
      if (first.fire !== undefined) return first;
    }
    return undefined;
  }

  #removeFirst(): void {
    const timers = this.#timers;
    const last = timers.pop();
    if (last === undefined || timers.length === 0) return;
    let index = 0;
    for (let child = 1; child < timers.length; child = 2 * index + 1) {
      const right = timers[child + 1];
      if (right !== undefined && isEarlier(right, timers[child] as Timer)) child += 1;
      if (isEarlier(last, timers[child] as Timer)) break;
      timers[index] = timers[child] as Timer;
      index = child;
    }
    timers[index] = last;
  }
}

function isEarlier(one: Timer, other: Timer): boolean {
  return (one.atMs - other.atMs || one.order - other.order) < 0;
}
