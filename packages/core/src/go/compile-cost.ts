/** Estimates an upper bound on the time to compile a pattern, in units of one literal character. */
export function compileCost(pattern: string): number {
  let length = pattern.length;
  let factor = 1;
  // The compiler unrolls repetitions, and repetitions of groups can nest.
  for (const [, isGroup, count] of pattern.matchAll(/(\))?\{(?:\d+,)?(\d+),?\}/g)) {
    if (isGroup) factor *= Math.max(1, Number(count));
    else length += Number(count);
  }
  const count = (what: RegExp) => pattern.match(what)?.length ?? 0;
  // Named classes (`\pL`) have hundreds of ranges. Case folding a class scans all of Unicode once,
  // and then once more for each wide range.
  const named = count(/\\[pP]/g);
  const folded = /\(\?[a-zA-Z]*i/.test(pattern) ? count(/\[|\\[pP]|-(?:\\x\{|[^ -\u07ff])/g) : 0;
  return length * factor + 64 * named + 512 * folded;
}
