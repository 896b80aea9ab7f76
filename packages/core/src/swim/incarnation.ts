/**
 * The highest incarnation that a node announces. It excludes 2^32 − 1: a refutation of that would
 * wrap to 0, and the other members would ignore it (protocol/membership §7).
 */
const maxIncarnation = 0xffff_fffe;

/** Whether another member may announce this incarnation. */
export function isIncarnation(incarnation: number): boolean {
  return incarnation > 0 && incarnation <= maxIncarnation;
}

/** This node's incarnation. It starts at 1 and never decreases. */
export class IncarnationCounter {
  #value = 0;

  next(): number {
    return this.above(0);
  }

  /** Returns the next incarnation that is higher than `claimed`. */
  above(claimed: number): number {
    this.#value = Math.min(maxIncarnation, Math.max(this.#value, claimed) + 1);
    return this.#value;
  }
}
