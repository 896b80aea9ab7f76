import { join } from 'node:path';
import { expect, test } from 'vitest';
import { root } from '../build/setup.mjs';
import { runOf, runs, tagProblem } from './runs.mjs';
import { select } from './selection.mjs';
import { steps } from './steps.mjs';
import { testFiles } from './test-files.mjs';

const [, ci, nightly, weekly] = runs;

const files = [
  { path: 'test/app/quick.test.ts', tags: [], source: '' },
  { path: 'test/app/mixed.test.ts', tags: [ci], source: `test('x', { tags: ['${nightly}'] })` },
  { path: 'test/apps/long.test.ts', tags: [nightly], source: '' },
  { path: 'test/apps/rare.test.ts', tags: [weekly], source: '' },
];

function namesFor(line: string, cwd = root): string {
  const selected = select(line.split(' ').filter(Boolean), files, cwd).files;
  return selected.map(({ path }) => /(\w+)\.test/.exec(path)?.[1]).join(' ');
}

test.each([
  ['', 'quick'],
  ['--ci', 'quick mixed'],
  ['--nightly', 'mixed long'],
  ['--weekly', 'rare'],
  ['test/app', 'quick mixed'],
  ['./test/apps/', 'long rare'],
  ['test/apps/rare.test.ts test/apps', 'rare long'],
  ['--nightly test/apps', 'long'],
  ['. --exclude=test/app', 'long rare'],
])('npm test -- %s selects: %s', (line, names) => {
  expect(namesFor(line)).toBe(names);
});

test('paths are relative to the directory in which npm was called', () => {
  expect(namesFor('apps', join(root, 'test'))).toBe('long rare');
});

test.each([
  [[], 'quick'],
  [['--ci'], ci],
  [['--nightly', 'test/app'], nightly],
  [['test/app'], weekly],
])('with %j, the tests after the %s run are left out', (args, lastRun) => {
  expect(select(args, files, root).lastRun).toBe(lastRun);
});

test('a test can belong to a later run than its file', () => {
  expect(runOf([ci, nightly])).toBe(nightly);
});

test("a tag that the file's text does not reveal is reported", () => {
  const file = { tags: [ci, 'serial'], source: `{ tags: ['${nightly}'] }\n{ tags: [computed] }` };

  expect(tagProblem([ci, 'serial', nightly], file)).toBeUndefined();
  expect(tagProblem([ci, weekly], file)).toContain('run cannot find it');
  expect(tagProblem([ci, 'needs/docker'], file)).toContain('applies to a whole file');
});

test.each([
  ['test/app test/typo', 'test/typo is neither'],
  ['--exclude=test/typo', 'test/typo is neither'],
  ['--ci test/app test/apps', 'test/apps has no tests for --ci'],
  ['--ci --weekly', 'cannot be combined'],
  ['--daily', 'Unknown option'],
])('npm test -- %s is refused', (line, message) => {
  expect(() => namesFor(line)).toThrow(message);
});

test.each([nightly, weekly])('every %s file is in exactly one step', (run) => {
  const all = testFiles();
  const pathsFor = (args: string[]) => select(args, all, root).files.map(({ path }) => path);

  const inSteps = Object.values(steps[run])
    .flatMap(({ commands }) => commands)
    .filter((command) => command.startsWith(`npm test -- --${run}`))
    .flatMap((command) => pathsFor(command.split(' ').slice(3)));

  expect(inSteps.sort()).toEqual(pathsFor([`--${run}`]).sort());
});

test('the quick tests need no third-party software', () => {
  const quick = select([], testFiles(), root).files;

  expect(quick.filter(({ tags }) => tags.length > 0).map(({ path }) => path)).toEqual([]);
});

test('each module tag is alone on its line and spelled right, or Vitest would ignore it', () => {
  const wrong = testFiles().filter(({ source }) => /^\/\/ @module(?!-tag [\w/-]+$)/m.test(source));

  expect(wrong.map(({ path }) => path)).toEqual([]);
});
