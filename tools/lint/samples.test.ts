import { appendFileSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { digestOf, sampleProblems } from './check-samples.mjs';

type Path = (name: string) => string;

function problemsAfter(change: (path: Path) => void): string[] {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-samples-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path: Path = (name) => join(dir, name);
  for (const name of ['abc', 'current']) mkdirSync(path(name));
  for (const name of ['abc/one', 'abc/two', 'current/one']) writeFileSync(path(name), name);
  const releases = [{ commit: 'abc', samples: digestOf(path('abc')) }];
  change(path);
  return sampleProblems(dir, releases);
}

test('the current samples may change', () => {
  expect(problemsAfter((path) => appendFileSync(path('current/one'), '\n'))).toEqual([]);
});

test.for<[string, (path: Path) => void]>([
  ['changed', (path) => appendFileSync(path('abc/one'), '\n')],
  ['added', (path) => writeFileSync(path('abc/three'), '')],
  ['added in a directory', (path) => mkdirSync(path('abc/more'))],
  ['renamed', (path) => renameSync(path('abc/two'), path('abc/zwei'))],
  ['removed', (path) => rmSync(path('abc/two'))],
  ['removed with its directory', (path) => rmSync(path('abc'), { recursive: true })],
])("a released commit's sample must not be %s", ([, change]) => {
  expect(problemsAfter(change)).toEqual([expect.stringContaining('the commit is released')]);
});

test('a commit must not be dropped from the list', () => {
  expect(problemsAfter((path) => mkdirSync(path('def')))).toEqual([
    expect.stringContaining('def belongs to no commit'),
  ]);
});
