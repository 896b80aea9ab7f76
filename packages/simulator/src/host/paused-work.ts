/** The receive buffer that Linux gives a socket by default. */
const socketBufferBytes = 212_992;

/** Packets, timers and other work for a paused process. They run when it is resumed. */
export class PausedWork {
  /** The number of faults that pause the process now. */
  #pauses = 0;
  #first: 'packets' | 'timers' = 'packets';
  #waiting: (() => void)[] = [];
  #waitingBytes = 0;
  #timers: (() => void)[] = [];

  get isPaused(): boolean {
    return this.#pauses > 0;
  }

  /** Pauses the process; `first` says what runs first afterwards. */
  pause(first: 'packets' | 'timers'): void {
    this.#pauses += 1;
    this.#first = first;
  }

  /** Ends one pause, and runs the waiting work if it was the last one. */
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
   * Keeps work for later. `bytes` counts against the socket buffer. False means that the buffer is full and the work is
   * dropped.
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

  /** Drops everything: the process has ended. */
  clear(): void {
    this.#pauses = 0;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#timers = [];
  }
}
