/** A range of Lamport times, without `to`. */
export interface Gap {
  from: number;
  to: number;
  /** When a later message showed that it is missing. */
  readonly foundMs: number;
}

/** Maximum number of gaps. Beyond it, the earliest are forgotten. */
const gapLimit = 2_048;

/**
 * The Lamport times for which no message has arrived, although a later one has. Each message takes
 * the next time, so a gap usually means that messages are missing. It may also come from a member that
 * has restored its clock from a snapshot.
 */
export class Gaps {
  /** Sorted, and without overlaps. */
  #gaps: Gap[] = [];
  /** The time after that of the latest message. */
  #next = 0;

  get all(): readonly Readonly<Gap>[] {
    return this.#gaps;
  }

  /** Expects no message before `ltime`. */
  skipTo(ltime: number): void {
    this.#next = Math.max(this.#next, ltime);
    this.#gaps = this.#gaps.filter(({ to }) => to > ltime);
    const [first] = this.#gaps;
    if (first !== undefined) first.from = Math.max(first.from, ltime);
  }

  /** Records a message's time, and returns whether that was in a gap. */
  fill(ltime: number, nowMs: number): boolean {
    if (ltime >= this.#next) {
      if (ltime > this.#next) this.#insert(this.#gaps.length, this.#next, ltime, nowMs);
      this.#next = ltime + 1;
      return false;
    }
    const index = this.#firstEndingAfter(ltime);
    const gap = this.#gaps[index];
    if (gap === undefined || gap.from > ltime) return false;
    const { from, foundMs } = gap;
    gap.from = ltime + 1;
    if (gap.from === gap.to) this.#gaps.splice(index, 1);
    if (from < ltime) this.#insert(index, from, ltime, foundMs);
    return true;
  }

  #insert(index: number, from: number, to: number, foundMs: number): void {
    this.#gaps.splice(index, 0, { from, to, foundMs });
    if (this.#gaps.length > gapLimit) this.#gaps.shift();
  }

  #firstEndingAfter(ltime: number): number {
    let low = 0;
    let high = this.#gaps.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#gaps[middle] as Gap).to > ltime) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
