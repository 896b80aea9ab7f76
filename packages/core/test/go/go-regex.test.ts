import { describe, expect, test } from 'vitest';
import { compileGoRegex } from '../../src/go/go-regex.js';
import { GoRegexError } from '../../src/go/go-regex-error.js';

/** Serf wraps the patterns of member filters like this. */
const wrapped = (pattern: string) => compileGoRegex(`^${pattern}$`);

describe('valid in Go', () => {
  test.each([
    ['*', 'anything', true],
    ['?', 'anything', true],
    ['+', '', true],
    ['+', 'a', false],
    ['n1{', 'n1{', true],
    ['n]', 'n]', true],
    ['n[]1]', 'n]', true],
    ['a{,2}', 'a{,2}', true],
    ['(?i)N1', 'n1', true],
    ['(?i:N)1', 'n1', true],
    ['(?-i)', '', true],
    ['(?s).*', 'a\nb', true],
    ['.*', 'a\nb', false],
    ['(?m)', '', true],
    ['(?U)', '', true],
    ['\\Qn1\\E', 'n1', true],
    ['\\x{6e}', 'n', true],
    ['\\pL', 'n', true],
    ['\\p{Greek}', 'α', true],
    ['[[:alpha:]]', 'n', true],
    ['[\\d\\pL]', 'n', true],
    ['n\\z', 'n', true],
    ['\\bn', 'n', true],
    ['\\a', '\x07', true],
    ['(?P<x>n1)', 'n1', true],
    ['(?<x>n1)', 'n1', true],
    ['\\', '$', true],
    ['\\', '', false],
    ['n1|n2', 'n1 and more', true],
    ['n1|n2', 'before n2', true],
    ['n1|n2', 'before n1', false],
    ['n', 'n1', false],
    ['n1', 'n1\n', false],
    ['', '', true],
    ['', 'a', false],
    ['日.', '日本', true],
  ])('%j on %j: %s', (pattern, text, matches) => {
    expect(wrapped(pattern).matches(text)).toBe(matches);
  });
});

describe('invalid in Go', () => {
  test.each([
    'n**',
    'n*+',
    'n{1}{1}1',
    'n{1001}',
    '(?=n)',
    '(?!n)',
    '(?<=n)',
    '(?>n)',
    '(?#c)',
    '(n)1\\1',
    'n\\1',
    '\\Z',
    '\\C',
    '\\h',
    '\\cA',
    '\\u006e',
    '\\N{x}',
    '\\p{Foo}',
    '[[:foo:]]',
    '[a-\\d]',
    '[z-a]',
    'n1)',
    '(n1',
    'n[',
    '('.repeat(1_000) + ')'.repeat(1_000),
  ])('%j', (pattern) => {
    expect(() => wrapped(pattern)).toThrow(GoRegexError);
  });

  test('is reported with Go’s error message', () => {
    expect(() => wrapped('[')).toThrow('error parsing regexp: missing closing ]: `[$`');
  });
});

test('a pattern that takes exponential time in a backtracking engine matches quickly', () => {
  expect(wrapped('(a+)+(b+)+c').matches('ab'.repeat(5_000))).toBe(false);
});

test('a match can be anywhere in the text', () => {
  expect(compileGoRegex('b').matches('abc')).toBe(true);
  expect(compileGoRegex('^b').matches('abc')).toBe(false);
});

test('repetitions count toward the size of a pattern', () => {
  expect(compileGoRegex('a{500}').size).toBeGreaterThanOrEqual(500);
  expect(compileGoRegex('^web$').size).toBeLessThan(20);
});

test('a short pattern that would take seconds to compile is rejected', () => {
  const nested = `((${'a?'.repeat(400)}){30}){30}`;

  expect(() => compileGoRegex(nested)).toThrow('too many repetitions');
});
