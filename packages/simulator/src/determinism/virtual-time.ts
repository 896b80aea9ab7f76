/** A scheduled action. `order` keeps actions with the same time in FIFO order. */
interface Scheduled {
  readonly atMs: number;
  readonly order: number;
  readonly action: () => void;
}

/**
 * The simulation's clock, with a heap of scheduled actions. Time stands still during an action and
 * then jumps to the next one.
 */
export class VirtualTime {
  readonly #heap: Scheduled[] = [];
  #nowMs = 0;
  #planned = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The number of scheduled actions. */
  get waiting(): number {
    return this.#heap.length;
  }

  /**
   * Schedules an action. A time in the past means now, after the actions that are already scheduled
   * for now.
   */
  at(atMs: number, action: () => void): void {
    if (Number.isNaN(atMs)) throw new Error('the time of an action is NaN');
    this.#planned += 1;
    this.#push({ atMs: Math.max(atMs, this.#nowMs), order: this.#planned, action });
  }

  /**
   * Runs the next action if it is due by `untilMs`. Otherwise sets the clock to `untilMs` and
   * returns false.
   */
  step(untilMs: number): boolean {
    const first = this.#heap[0];
    if (first === undefined || first.atMs > untilMs) {
      this.#nowMs = Math.max(this.#nowMs, untilMs);
      return false;
    }
    this.#pop();
    this.#nowMs = first.atMs;
    first.action();
    return true;
  }

  #push(planned: Scheduled): void {
    const heap = this.#heap;
    let hole = heap.length;
    heap.push(planned);
    while (hole > 0) {
      const above = (hole - 1) >> 1;
      const parent = heap[above] as Scheduled;
      if (isEarlier(parent, planned)) break;
      heap[hole] = parent;
      hole = above;
    }
    heap[hole] = planned;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let hole = 0;
    for (;;) {
      let below = 2 * hole + 1;
      if (below >= heap.length) break;
      const sibling = heap[below + 1];
      if (sibling !== undefined && isEarlier(sibling, heap[below] as Scheduled)) below += 1;
      const child = heap[below] as Scheduled;
      if (isEarlier(last, child)) break;
      heap[hole] = child;
      hole = below;
    }
    heap[hole] = last;
  }
}

function isEarlier(one: Scheduled, other: Scheduled): boolean {
  return one.atMs < other.atMs || (one.atMs === other.atMs && one.order < other.order);
}
