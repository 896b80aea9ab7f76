import { GoRegexError } from '@tserf/core/internal';
import { expect, test } from 'vitest';
import { compileWrapped } from '../../src/rpc/member-filter.js';

test.each([
  ['n1', 'n1', true],
  ['n', 'n1', false],
  ['n1|n2', 'n1 and more', true],
  ['n1|n2', 'before n2', true],
  ['n1|n2', 'before n1', false],
  ['*', 'anything', true],
  ['', '', true],
  ['', 'a', false],
])('%j is matched against all of %j, without a group: %s', async (pattern, text, matches) => {
  const regex = await compileWrapped(pattern);

  expect(regex(text)).toBe(matches);
});

test("invalid patterns are refused with Go's error message", async () => {
  await expect(compileWrapped('[')).rejects.toThrow(GoRegexError);
  await expect(compileWrapped('[')).rejects.toThrow(
    'error parsing regexp: missing closing ]: `[$`',
  );
});
