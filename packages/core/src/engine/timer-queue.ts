/** The clock and the event loop. */
export interface TimerHost {
  nowMs(): number;
  /** Calls `run` once after `delayMs`. The returned function cancels it. */
  after(delayMs: number, run: () => void): () => void;
  /** Calls `run` after the event loop has read its sockets again. */
  nextTurn(run: () => void): void;
  /** The number of packets received so far. */
  packetsSeen(): number;
}

interface Entry {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
}

/**
 * Timers always fire a millisecond or two late. A delay above this means that the event loop was
 * blocked.
 */
const lateMs = 10;

/**
 * Maximum number of event loop iterations that timers wait for packets, so that a packet flood
 * can't starve them.
 */
const turnLimit = 64;

/** A longer delay of a timer is a stall. What has piled up during one is read within `catchUpMs`. */
const stall = { leastMs: 100, catchUpMs: 1_000 };

/**
 * The engine's timers, ordered by due time. After the event loop was blocked, pending packets are
 * handled before overdue timers, because one of them may be the ack for a probe
 * (protocol/membership §10, Stalls).
 */
export class TimerQueue {
  readonly #host: TimerHost;
  /** A binary min-heap by due time. */
  readonly #heap: Entry[] = [];
  #order = 0;
  #armedMs = Number.POSITIVE_INFINITY;
  #disarm: () => void = () => undefined;
  #isWaitingForPackets = false;
  #isStopped = false;
  /** When timers last ran. */
  #ranMs: number;
  #stall = { fromMs: 0, untilMs: Number.NEGATIVE_INFINITY };

  constructor(host: TimerHost) {
    this.#host = host;
    this.#ranMs = host.nowMs();
  }

  /** Calls `run` once, at `atMs` or later. It is never called synchronously. */
  at(atMs: number, run: () => void): void {
    if (this.#isStopped) return;
    this.#push({ atMs, order: this.#order, run });
    this.#order += 1;
    this.#arm();
  }

  get size(): number {
    return this.#heap.length;
  }

  /** See `World.stalledMs`. */
  stalledMs(): number {
    const nowMs = this.#host.nowMs();
    this.#noteStall(nowMs);
    return nowMs < this.#stall.untilMs ? nowMs - this.#stall.fromMs : 0;
  }

  #noteStall(nowMs: number): void {
    if (nowMs - (this.#heap[0]?.atMs ?? nowMs) < stall.leastMs) return;
    const fromMs = this.#ranMs < this.#stall.untilMs ? this.#stall.fromMs : this.#ranMs;
    this.#stall = { fromMs, untilMs: nowMs + stall.catchUpMs };
  }

  /** Cancels all timers and ignores any that are added later. */
  stop(): void {
    this.#isStopped = true;
    this.#heap.length = 0;
    this.#disarm();
  }

  #arm(): void {
    const first = this.#heap[0];
    if (first === undefined || this.#isWaitingForPackets || first.atMs >= this.#armedMs) return;
    this.#disarm();
    this.#armedMs = first.atMs;
    this.#disarm = this.#host.after(first.atMs - this.#host.nowMs(), () => {
      this.#armedMs = Number.POSITIVE_INFINITY;
      this.#due();
    });
  }

  #due(): void {
    const first = this.#heap[0];
    if (first === undefined) return;
    if (this.#host.nowMs() - first.atMs > lateMs) this.#afterPackets(turnLimit);
    else this.#runDue();
  }

  /** Waits until an event loop iteration passes without a packet. */
  #afterPackets(turnsLeft: number): void {
    this.#isWaitingForPackets = true;
    const seen = this.#host.packetsSeen();
    this.#host.nextTurn(() => {
      if (this.#isStopped) return;
      if (this.#host.packetsSeen() > seen && turnsLeft > 1) {
        this.#afterPackets(turnsLeft - 1);
        return;
      }
      this.#isWaitingForPackets = false;
      this.#runDue();
    });
  }

  /**
   * Runs the due timers. Timers added in the meantime are deferred to the next run even if they are
   * already due, so that they can't starve the event loop.
   */
  #runDue(): void {
    const nowMs = this.#host.nowMs();
    this.#noteStall(nowMs);
    this.#ranMs = nowMs;
    const due: Entry[] = [];
    for (let first = this.#heap[0]; first !== undefined && first.atMs <= nowMs;) {
      due.push(first);
      this.#pop();
      first = this.#heap[0];
    }
    this.#isWaitingForPackets = true;
    for (const { run } of due) {
      if (!this.#isStopped) run();
    }
    this.#isWaitingForPackets = false;
    const next = this.#heap[0];
    // If the next timer is already due, wait for packets first. Node.js would otherwise run it
    // before polling the sockets.
    if (next !== undefined && next.atMs <= this.#host.nowMs()) this.#afterPackets(1);
    else this.#arm();
  }

  #push(entry: Entry): void {
    const heap = this.#heap;
    let index = heap.length;
    heap.push(entry);
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (!isBefore(entry, at(heap, parent))) break;
      heap[index] = at(heap, parent);
      index = parent;
    }
    heap[index] = entry;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let index = 0;
    for (;;) {
      let child = 2 * index + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(at(heap, child + 1), at(heap, child))) child += 1;
      if (!isBefore(at(heap, child), last)) break;
      heap[index] = at(heap, child);
      index = child;
    }
    heap[index] = last;
  }
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

function at(heap: readonly Entry[], index: number): Entry {
  const entry = heap[index];
  if (entry === undefined)
    throw new Error(`the timer heap has no entry ${index} of ${heap.length}`);
  return entry;
}
