/** Starts `work` when all earlier work has ended, whether it has failed or not. Settles as `work` does. */
export type InTurn = <T>(work: () => Promise<T>) => Promise<T>;

/** A new queue of asynchronous work. */
export function oneAtATime(): InTurn {
  let last: Promise<unknown> = Promise.resolve();
  return (work) => {
    const result = last.then(work);
    last = result.catch(() => {});
    return result;
  };
}
