/** A planned action. `order` keeps actions at the same time in the order in which they were planned. */
interface Planned {
  readonly atMs: number;
  readonly order: number;
  readonly action: () => void;
}

/**
 * The clock of a simulation and its planned actions, as a heap. The time stands still during an action and then jumps
 * to the next one.
 */
export class VirtualTime {
  readonly #heap: Planned[] = [];
  #nowMs = 0;
  #planned = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The number of planned actions. */
  get waiting(): number {
    return this.#heap.length;
  }

  /** Plans an action. A time in the past means now, after all actions that are already planned for now. */
  at(atMs: number, action: () => void): void {
    if (Number.isNaN(atMs)) throw new Error('the time of an action is NaN');
    this.#planned += 1;
    this.#push({ atMs: Math.max(atMs, this.#nowMs), order: this.#planned, action });
  }

  /** Runs the next action if it is due by `untilMs`. Otherwise sets the clock to `untilMs` and returns false. */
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

  #push(planned: Planned): void {
    const heap = this.#heap;
    let hole = heap.length;
    heap.push(planned);
    while (hole > 0) {
      const above = (hole - 1) >> 1;
      const parent = heap[above] as Planned;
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
      if (sibling !== undefined && isEarlier(sibling, heap[below] as Planned)) below += 1;
      const child = heap[below] as Planned;
      if (isEarlier(last, child)) break;
      heap[hole] = child;
      hole = below;
    }
    heap[hole] = last;
  }
}

function isEarlier(one: Planned, other: Planned): boolean {
  return one.atMs < other.atMs || (one.atMs === other.atMs && one.order < other.order);
}
