import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { defaultDiscard, findTestOf } from '../../src/deploy/app/written-files.js';
import { findFiles } from '../../src/deploy/hooks/own-files.js';
import { testDir, writeTree } from '../shared/files.js';

test('find and the agent discard the same files', async () => {
  const kept = ['a.blog', 'up/a.log', 'up/log/b', 'up/var/cache/c', 'var/data'];
  const discarded = ['a.log', 'a.log.1', 'log/x/y', 'up/__pycache__/z', 'var/cache/d', 'x/y.pyc'];
  const dir = testDir();
  writeTree(dir, Object.fromEntries([...kept, ...discarded].map((path) => [path, ''])));
  const tests = defaultDiscard.flatMap((pattern) => ['-o', ...findTestOf(pattern)]);
  const args = ['.', '(', '-false', ...tests, ')', '-prune', '-o', '-type', 'f', '-print'];

  const found = execFileSync('find', args, { cwd: dir, encoding: 'utf8' }).trim().split('\n');

  expect(found.sort()).toEqual(kept.map((path) => `./${path}`));
  expect([...(await findFiles(dir, defaultDiscard)).keys()].sort()).toEqual(kept);
});
