import { RE2JS, RE2JSException } from 're2js';
import { compileCost } from './compile-cost.js';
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
