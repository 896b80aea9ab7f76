/** The default socket receive buffer size on Linux. */
const socketBufferBytes = 212_992;

/** Queues packets, timers and other work for a paused process until it resumes. */
export class PausedWork {
  /** The number of faults that are currently pausing the process. */
  #pauses = 0;
  #first: 'packets' | 'timers' = 'packets';
  #waiting: (() => void)[] = [];
  #waitingBytes = 0;
  #timers: (() => void)[] = [];

  get isPaused(): boolean {
    return this.#pauses > 0;
  }

  /** Pauses the process. `first` determines what runs first when it resumes. */
  pause(first: 'packets' | 'timers'): void {
    this.#pauses += 1;
    this.#first = first;
  }

  /** Lifts one pause, and runs the queued work if it was the last one. */
  resume(): void {
    this.#pauses -= 1;
    if (this.isPaused) return;
    const waiting = this.#waiting;
    const timers = this.#timers;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#timers = [];
    const inOrder = this.#first === 'packets' ? [waiting, timers] : [timers, waiting];
    for (const run of inOrder.flat()) run();
  }

  /**
   * Queues work, counting `bytes` against the socket buffer. Returns false if the buffer is full
   * and the work was dropped.
   */
  add(run: () => void, bytes: number): boolean {
    if (this.#waitingBytes + bytes > socketBufferBytes) return false;
    this.#waitingBytes += bytes;
    this.#waiting.push(run);
    return true;
  }

  addTimer(fire: () => void): void {
    this.#timers.push(fire);
  }

  /** Discards all queued work when the process stops. */
  clear(): void {
    this.#pauses = 0;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#timers = [];
  }
}
