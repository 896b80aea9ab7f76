/** Returns a uniform number in [0, 1). The simulator uses a seeded source. */
export type Random = () => number;

/** A random integer from 0 to `below` − 1. */
export function randomIndex(below: number, random: Random): number {
  return Math.floor(random() * below);
}

/** Shuffles a list in place (Fisher–Yates). */
export function shuffle<T>(list: T[], random: Random): void {
  for (let last = list.length - 1; last > 0; last -= 1) {
    swap(list, last, randomIndex(last + 1, random));
  }
}

/** Number of random draws per requested element. */
const drawsEach = 4;

/**
 * Chooses `count` distinct elements that satisfy `fits`, or all of them if there are fewer. It
 * starts with random draws, which are fast in a large list where most elements qualify, and falls
 * back to a full scan. (The algorithm in protocol/membership §13 gives up after a fixed number of
 * draws and can miss the only candidate.)
 */
export function choose<T>(
  count: number,
  list: readonly T[],
  fits: (element: T) => boolean,
  random: Random,
): T[] {
  if (list.length === 0) return [];
  const chosen: T[] = [];
  for (let draws = drawsEach * count; draws > 0 && chosen.length < count; draws -= 1) {
    const element = list[randomIndex(list.length, random)] as T;
    if (!chosen.includes(element) && fits(element)) chosen.push(element);
  }
  if (chosen.length === count) return chosen;
  const others = list.filter((element) => fits(element) && !chosen.includes(element));
  shuffle(others, random);
  return [...chosen, ...others.slice(0, count - chosen.length)];
}

export function swap<T>(list: T[], a: number, b: number): void {
  const kept = list[a] as T;
  list[a] = list[b] as T;
  list[b] = kept;
}
