import { expect, test } from 'vitest';
import { memberMismatch, memberSelector } from '../../src/common/member-selector.js';
import { GoRegexError } from '../../src/go/go-regex-error.js';

test.each([
  [{}, {}, true],
  [{ role: 'web' }, { role: 'web' }, true],
  [{ role: 'web' }, { role: 'webserver' }, false],
  [{ role: 'web|db' }, { role: 'db' }, true],
  [{ role: 'web|db' }, { role: 'webserver' }, false],
  [{ role: 'web|webserver' }, { role: 'webserver' }, true],
  [{ role: 'web', dc: 'e.*' }, { role: 'web', dc: 'east' }, true],
  [{ role: 'web', dc: 'e.*' }, { role: 'web', dc: 'west' }, false],
  [{ role: 'web' }, {}, false],
  [{ role: '' }, {}, true],
  [{ role: '.*' }, {}, true],
  [{ toString: '' }, {}, true],
  [{ name: 'web-4' }, { name: 'db' }, true],
  [{ name: 'web-.*' }, {}, true],
  [{ name: 'web' }, { name: 'web' }, false],
])('%j, tags %j of web-4: %s', async (to, tags, isSelected) => {
  expect((await memberSelector(to))({ name: 'web-4', tags })).toBe(isSelected);
});

test('the mismatch reason names the first tag that does not match', async () => {
  const mismatch = await memberMismatch({ name: 'a', role: 'web', zone: 'b' });

  expect(mismatch({ name: 'a', tags: { role: 'db' } })).toBe('role=db does not match web');
});

test('an invalid pattern is rejected with its tag name and Go’s error message', async () => {
  const words = 'invalid pattern dc=a[: error parsing regexp: missing closing ]: `[`';

  await expect(memberSelector({ role: 'web', dc: 'a[' })).rejects.toThrow(new GoRegexError(words));
});

test('many expensive patterns are rejected by their combined cost', async () => {
  const to = { a: '.{1000}'.repeat(3), b: '.{1000}'.repeat(3) };

  await memberSelector(to);
  await expect(memberSelector({ ...to, c: to.a })).rejects.toThrow('the patterns are too long');
});
