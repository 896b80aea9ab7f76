/** Runs `work` after all previously queued work has settled, and returns its result. */
export type Mutex = <T>(work: () => Promise<T>) => Promise<T>;

/** Creates a queue that runs async functions serially. */
export function createMutex(): Mutex {
  let last: Promise<unknown> = Promise.resolve();
  return (work) => {
    const result = last.then(work);
    last = result.catch(() => {});
    return result;
  };
}
