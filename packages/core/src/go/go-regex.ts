import { RE2JS, RE2JSException } from 're2js';
import { compileCost } from './compile-cost.js';
import { GoRegexError } from './go-regex-error.js';

/**
 * A compiled pattern in Go's syntax (RE2). Matching takes linear time in the length of the input.
 */
export interface GoRegex {
  /** Whether the text contains a match. */
  matches(text: string): boolean;
  /** Whether the entire text matches. */
  matchesWhole(text: string): boolean;
  /** The size of the compiled pattern. Matching time is also linear in this size. */
  readonly size: number;
}

/**
 * The maximum estimated compile cost of a pattern, in units of one literal character. It is far
 * above what useful patterns need, but caps compilation at about 10 ms, so that a pattern from
 * another member or an RPC client can't block this node.
 */
export const compileCostLimit = 4_096;

/**
 * Compiles a regular expression in Go's syntax.
 *
 * @throws {GoRegexError} If the pattern is invalid or exceeds `compileCostLimit`.
 * @example
 * ```ts
 * compileGoRegex('web-[0-9]+').matchesWhole('web-12'); // true
 * ```
 */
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
