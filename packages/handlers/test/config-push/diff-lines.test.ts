import { expect, test } from 'vitest';
import { diffLines } from '../../src/config-push/diff-lines.js';

test('the diff of a new or emptied file has the same header as in diff -u', () => {
  expect(diffLines({ before: '', after: 'a\nb\n' })).toBe('@@ -0,0 +1,2 @@\n+a\n+b');
  expect(diffLines({ before: 'a\nb\n', after: '' })).toBe('@@ -1,2 +0,0 @@\n-a\n-b');
});
