/** An upper limit of how long it takes to compile a pattern. The unit is the time for one character. */
export function compileCost(pattern: string): number {
  let length = pattern.length;
  let factor = 1;
  // The compiler writes repetitions out. Those of groups can be nested.
  for (const [, isGroup, count] of pattern.matchAll(/(\))?\{(?:\d+,)?(\d+),?\}/g)) {
    if (isGroup) factor *= Math.max(1, Number(count));
    else length += Number(count);
  }
  const count = (what: RegExp) => pattern.match(what)?.length ?? 0;
  // Named classes (`\pL`) have hundreds of ranges. Classes that ignore case are computed over all of Unicode, once more for
  // each wide range.
  const named = count(/\\[pP]/g);
  const folded = /\(\?[a-zA-Z]*i/.test(pattern) ? count(/\[|\\[pP]|-(?:\\x\{|[^ -\u07ff])/g) : 0;
  return length * factor + 64 * named + 512 * folded;
}
