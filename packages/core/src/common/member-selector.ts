import { compileCost } from '../go/compile-cost.js';
import { GoRegexError } from '../go/go-regex-error.js';
import type { SerfMember, Tags } from '../serf/member.js';

type Candidate = Pick<SerfMember, 'name' | 'tags'>;

/** Whether a member is selected. */
export type MemberSelector = (member: Candidate) => boolean;

/**
 * Returns why a member is not selected, such as `role=db does not match web`, or undefined if it
 * is.
 */
export type MemberMismatch = (member: Candidate) => string | undefined;

/**
 * Builds a selector from a map of tags to patterns, such as `{ role: 'web', zone: 'a|b' }`. All
 * member selection goes through this function, so the CLI's `-to` and a handler's `where` and
 * `from` follow the same rules:
 *
 * - A pattern is a regular expression in Go syntax and must match the whole value.
 * - All patterns must match, so an empty map selects every member.
 * - A missing tag counts as an empty string.
 * - The key `name` refers to the member's name.
 *
 * @throws {GoRegexError} If a pattern is invalid. The message names the tag.
 */
export async function memberSelector(to: Tags): Promise<MemberSelector> {
  const mismatch = await memberMismatch(to);
  return (member) => mismatch(member) === undefined;
}

/** Like `memberSelector`, but the returned function explains why a member doesn't match. */
export async function memberMismatch(to: Tags): Promise<MemberMismatch> {
  await refuseCostly(Object.values(to).filter((pattern) => !isWord(pattern)));
  const tests = await Promise.all(
    Object.entries(to).map(async ([key, pattern]): Promise<MemberMismatch> => {
      const matches = await compileWhole(key, pattern);
      return ({ name, tags }) => {
        const tag = Object.hasOwn(tags, key) ? (tags[key] ?? '') : '';
        const value = key === 'name' ? name : tag;
        return matches(value) ? undefined : `${key}=${value} does not match ${pattern}`;
      };
    }),
  );
  return (member) => tests.map((test) => test(member)).find((reason) => reason !== undefined);
}

/**
 * Returns the names of the live members that `to` selects, and the query filters that target them.
 *
 * @throws {Error} If no member matches or a pattern is invalid.
 */
export async function selectTargets(
  members: readonly (Candidate & { readonly status: string })[],
  to: Tags,
) {
  const isSelected = await memberSelector(to);
  const names = members
    .filter((member) => member.status === 'alive' && isSelected(member))
    .map(({ name }) => name);
  if (names.length === 0) {
    const wanted = Object.entries(to).map((pair) => pair.join('='));
    throw new Error(`no live member matches ${wanted.join(' ')}`);
  }
  const { name, ...tags } = to;
  const whole = Object.entries(tags).map(([tag, pattern]) => [tag, `^(?:${pattern})$`]);
  const filterTags: Tags = Object.fromEntries(whole);
  // Serf's filters support patterns for tags but not for names, so list the matching names
  // explicitly.
  return { names, filters: { filterNodes: name === undefined ? [] : names, filterTags } };
}

/**
 * Whether a pattern is a plain literal. Most are, which lets us skip the slow import of the regex
 * library.
 */
const isWord = (pattern: string) => !/[\\.+*?()|[\]{}^$]/.test(pattern);

/**
 * Rejects patterns whose combined compile cost is too high. Each pattern has its own limit, but the
 * sender also controls how many patterns there are.
 */
async function refuseCostly(patterns: readonly string[]): Promise<void> {
  if (patterns.length < 2) return;
  const { compileCostLimit } = await import('../go/go-regex.js');
  if (patterns.reduce((sum, pattern) => sum + compileCost(pattern), 0) > 2 * compileCostLimit)
    throw new GoRegexError('the patterns are too long or have too many repetitions or classes');
}

async function compileWhole(key: string, pattern: string): Promise<(value: string) => boolean> {
  if (isWord(pattern)) return (value) => value === pattern;
  const { compileGoRegex } = await import('../go/go-regex.js');
  try {
    return compileGoRegex(pattern).matchesWhole;
  } catch (error) {
    if (!(error instanceof GoRegexError)) throw error;
    throw new GoRegexError(`invalid pattern ${key}=${pattern}: ${error.message}`, { cause: error });
  }
}
