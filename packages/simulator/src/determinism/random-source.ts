/**
 * A seeded random number generator: xoshiro128** (Blackman and Vigna), initialized with splitmix32.
 * A seed yields the same numbers on every machine. Use `fork` to give each part of a simulation its
 * own generator, so that extra draws in one part don't affect another.
 */
export class RandomSource {
  readonly #state: Uint32Array;
  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed >>> 0;
    this.#state = new Uint32Array(4);
    let mixed = this.#seed;
    for (let word = 0; word < 4; word += 1) {
      mixed = (mixed + 0x9e3779b9) >>> 0;
      this.#state[word] = scramble(mixed);
    }
  }

  /** Returns a uniform number in [0, 1), in steps of 2^−32. */
  readonly next = (): number => xoshiro128(this.#state) / 0x1_0000_0000;

  /** Derives an independent generator. The same label always yields the same sequence. */
  fork(label: number): RandomSource {
    return new RandomSource(scramble(this.#seed ^ scramble(label + 0x51ed_270b)));
  }

  chance(probability: number): boolean {
    // Skip the draw for impossible events, so that a rate of 0 produces the same history as
    // omitting the rate.
    return probability > 0 && this.next() < probability;
  }

  between(low: number, high: number): number {
    return low + this.next() * (high - low);
  }

  /** Returns an integer from `low` to `high`, inclusive. */
  integer(low: number, high: number): number {
    return low + Math.floor(this.next() * (high - low + 1));
  }

  /** Draws from an exponential distribution with the given mean. */
  exponential(mean: number): number {
    return mean === 0 ? 0 : -Math.log(1 - this.next()) * mean;
  }

  pick<T>(list: readonly T[]): T {
    const picked = list[this.integer(0, list.length - 1)];
    if (picked === undefined) throw new Error('cannot pick from an empty list');
    return picked;
  }

  /** Picks `count` distinct elements, or all of them if there are fewer. */
  sample<T>(list: readonly T[], count: number): T[] {
    const rest = [...list];
    const chosen: T[] = [];
    while (chosen.length < count && rest.length > 0) {
      chosen.push(...rest.splice(this.integer(0, rest.length - 1), 1));
    }
    return chosen;
  }
}

/** One step of xoshiro128**: updates the four words of the state and returns 32 random bits. */
export function xoshiro128(state: Uint32Array): number {
  const [a, b, c, d] = state as unknown as [number, number, number, number];
  state[0] = a ^ b ^ d;
  state[1] = a ^ b ^ c;
  state[2] = a ^ c ^ (b << 9);
  state[3] = rotateLeft(b ^ d, 11);
  return Math.imul(rotateLeft(Math.imul(b, 5), 7), 9) >>> 0;
}

function rotateLeft(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}

function scramble(word: number): number {
  let mixed = word ^ (word >>> 16);
  mixed = Math.imul(mixed, 0x21f0_aaad);
  mixed ^= mixed >>> 15;
  mixed = Math.imul(mixed, 0x735a_2d97);
  return (mixed ^ (mixed >>> 15)) >>> 0;
}
