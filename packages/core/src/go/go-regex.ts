import { RE2JS, RE2JSException } from 're2js';
import { GoRegexError } from './go-regex-error.js';

/** A pattern in Go's syntax (RE2). Matching takes time linear in the text. */
export interface GoRegex {
  /** Whether the text contains a match. */
  matches(text: string): boolean;
  /** Whether the text as a whole is a match. */
  matchesWhole(text: string): boolean;
  /** The size of the compiled pattern. Matching takes time linear in it too. */
  readonly size: number;
}

/**
 * The highest `compileCost` of a pattern. It is far above that of useful patterns. Compiling then takes about ten
 * milliseconds, so that a pattern of another member or of an RPC client cannot block this one.
 */
export const compileCostLimit = 4_096;

/** Raises GoRegexError. */
export function compileGoRegex(pattern: string): GoRegex {
  if (compileCost(pattern) > compileCostLimit)
    throw new GoRegexError('the pattern is too long or has too many repetitions or classes');
  try {
    const regex = RE2JS.compile(pattern);
    return {
      matches: (text) => regex.test(text),
      matchesWhole: (text) => regex.matches(text),
      size: regex.programSize(),
    };
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    throw new GoRegexError(error.message, { cause: error });
  }
}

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
