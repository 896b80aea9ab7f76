import type { RingVerdict } from './lamport-ring.js';

/** Maximum number of Lamport times in the window. It must be a power of two. */
const slotLimit = 32_768;

/** Limits on the messages that share their time with an earlier one: for one time, and in total. */
const sharedLimits = { perTime: 8_192, total: 65_536 };

/**
 * Recognizes messages far beyond Serf's window, by a hash of each (protocol/serf §13.4). It makes no
 * object for a message with a time of its own, because those that outlive a few garbage collections
 * would cost more than everything else that a flood does.
 */
export class WideWindow {
  /** The first hash of each time, at that time modulo the length, or 0. It grows with the window. */
  #hashes = new Int32Array(16);
  /** The further hashes of a time. */
  readonly #shared = new Map<number, Set<number>>();
  #sharedCount = 0;
  #start = 0;
  /** No time from this one on has a hash. */
  #end = 0;

  /** The earliest time in the window. */
  get start(): number {
    return this.#start;
  }

  /** @param digest Identifies the message among those with its time. Only 32 bits count. */
  add(ltime: number, digest: number): RingVerdict {
    if (ltime < this.#start) return 'old';
    if (ltime >= this.#end) this.#extendTo(ltime + 1);
    const hash = digest | 0 || 1;
    const index = ltime % this.#hashes.length;
    if (this.#hashes[index] === hash) return 'known';
    if (this.#hashes[index] !== 0) return this.#addShared(ltime, hash);
    this.#hashes[index] = hash;
    return 'new';
  }

  /** Moves the start of the window forward. */
  forgetBefore(ltime: number): void {
    for (let time = this.#start; time < Math.min(ltime, this.#end); time += 1) {
      this.#hashes[time % this.#hashes.length] = 0;
      if (this.#sharedCount === 0) continue;
      this.#sharedCount -= this.#shared.get(time)?.size ?? 0;
      this.#shared.delete(time);
    }
    this.#start = Math.max(this.#start, ltime);
    this.#end = Math.max(this.#end, ltime);
  }

  #addShared(ltime: number, hash: number): RingVerdict {
    const hashes = this.#shared.get(ltime) ?? new Set();
    if (hashes.has(hash)) return 'known';
    while (this.#sharedCount >= sharedLimits.total && this.#start < ltime)
      this.forgetBefore(this.#start + 1);
    if (hashes.size >= sharedLimits.perTime || this.#sharedCount >= sharedLimits.total)
      return 'full';
    this.#shared.set(ltime, hashes.add(hash));
    this.#sharedCount += 1;
    return 'new';
  }

  #extendTo(end: number): void {
    this.forgetBefore(end - slotLimit);
    const before = this.#hashes;
    if (end - this.#start > before.length) {
      this.#hashes = new Int32Array(2 ** Math.ceil(Math.log2(end - this.#start)));
      for (let time = this.#start; time < this.#end; time += 1)
        this.#hashes[time % this.#hashes.length] = before[time % before.length] as number;
    }
    this.#end = end;
  }
}
