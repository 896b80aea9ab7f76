/** Maximum edit distance that still counts as a typo. */
const maxDistance = 3;

/**
 * Returns the word that was probably meant by `typed`, ignoring case, or undefined if none is
 * similar.
 */
export function nearestWord(typed: string, words: readonly string[]): string | undefined {
  // Allow fewer edits for short words, because a short word with two typos is usually a different
  // word.
  let allowed = Math.min(maxDistance, Math.floor(typed.length / 3));
  let nearest: string | undefined;
  for (const word of words) {
    const distance = editDistance(typed.toLowerCase(), word.toLowerCase());
    if (distance > allowed) continue;
    nearest = word;
    allowed = distance - 1;
  }
  return nearest;
}

/** Counts insertions, deletions, substitutions and transpositions of adjacent letters. */
function editDistance(from: string, to: string): number {
  // Return early if the lengths differ too much, which also limits the work for a very long input.
  if (Math.abs(from.length - to.length) > maxDistance) return Number.POSITIVE_INFINITY;
  let beforeLast: number[] = [];
  let last = Array.from({ length: to.length + 1 }, (_, column) => column);
  for (let row = 1; row <= from.length; row++) {
    const current = [row];
    for (let column = 1; column <= to.length; column++) {
      const changed = (last[column - 1] ?? 0) + (from[row - 1] === to[column - 1] ? 0 : 1);
      const isSwap = from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1];
      const swapped = isSwap ? (beforeLast[column - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY;
      current.push(
        Math.min(changed, swapped, (last[column] ?? 0) + 1, (current[column - 1] ?? 0) + 1),
      );
    }
    beforeLast = last;
    last = current;
  }
  return last[to.length] ?? 0;
}
