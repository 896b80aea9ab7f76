import type { z } from 'zod';

type Issue = z.core.$ZodIssue;

/**
 * Prefixes a message with its key. Messages such as "is missing" continue the sentence and get no
 * colon.
 */
export function aboutKey(key: string, text: string): string {
  return `'${key}'${/^(is|must|applies) /.test(text) ? '' : ':'} ${text}`;
}

/**
 * Describes an agent setting or plugin option that is missing or has the wrong type. `found`
 * describes the actual value, if there is one.
 */
export function typeText(issue: Issue, found: string | undefined): string {
  const expected = expectation(issue);
  if (found === undefined) return `is missing: it must be ${expected}`;
  return `must be ${expected}, got ${found}`;
}

export function expectation(issue: Issue): string {
  if (issue.code === 'invalid_type' && issue.message.startsWith('Invalid input')) {
    return kinds.get(issue.expected) ?? issue.expected;
  }
  if (issue.code !== 'invalid_union') return issue.message;
  return issue.errors.flatMap(([first]) => (first ? [expectation(first)] : [])).join(' or ');
}

const kinds: ReadonlyMap<string, string> = new Map([
  ['string', 'a string'],
  ['number', 'a number'],
  ['int', 'a whole number'],
  ['boolean', 'true or false'],
  ['array', 'a list'],
  ['record', 'an object'],
  ['object', 'an object'],
]);

/** Describes a value's type without revealing the value, which may be a secret. */
export function kindOf(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'a list';
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`;
}
