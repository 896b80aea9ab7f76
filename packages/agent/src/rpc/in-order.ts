/**
 * Maximum number of concurrent operations per client. Once it is reached, the client has to wait.
 */
const overlapLimit = 256;

/** Runs operations concurrently, but completes them in the order in which they were added. */
export class InOrder {
  #last: Promise<void> = Promise.resolve();
  #count = 0;

  get isFull(): boolean {
    return this.#count >= overlapLimit;
  }

  /** Resolves when everything added so far is finished. */
  get settled(): Promise<void> {
    return this.#last;
  }

  /** Calls `finish` once `work` is done and all earlier operations have finished. */
  add<T>(work: T | Promise<T>, finish: (result: T) => Promise<void>): void {
    this.#count++;
    const before = this.#last;
    this.#last = (async () => {
      const result = await work;
      await before;
      await finish(result);
      this.#count--;
    })();
  }
}
