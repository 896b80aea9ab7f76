import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { tserfVersion } from '@tserf/core/internal';
import { expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { listFormat } from '../../src/state/format.js';
import { StateCheck } from '../../src/state/state-check.js';

const formatOf = (kind: 'cache' | 'record') => listFormat({ version: 2, kind, entry: z.int() });

const fileOf = (tserf: string, version: number, data: unknown) =>
  JSON.stringify({ version, tserf, data });

function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-state-check-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

/** Returns which kinds of finding a file causes, and fails if checking it has changed anything. */
async function outcomeOf(text: string, kind: 'cache' | 'record', mayBeOnlyCopy = false) {
  const dir = temporaryDir();
  const path = join(dir, 'a.json');
  writeFileSync(path, text);
  const check = new StateCheck();
  const file = await check.open(path, formatOf(kind), { mayBeOnlyCopy });

  await expect(file.restore([1])).rejects.toThrow('cannot change');
  expect([readdirSync(dir), readFileSync(path, 'utf8')]).toEqual([['a.json'], text]);
  return Object.entries(check.findings).flatMap(([name, lines]) => lines.map(() => name));
}

test.each([
  ['an older format', fileOf('0.0.1', 1, [1])],
  ['a newer format', fileOf('99.0.0', 3, [1])],
  ["an older version's unknown shape", fileOf('0.0.1', 2, ['one'])],
  ["a newer version's unknown shape", fileOf('99.0.0', 2, { one: 1 })],
])('%s is a problem, unless the file can be rebuilt', async (_name, text) => {
  expect(await outcomeOf(text, 'record')).toEqual(['problems']);
  expect(await outcomeOf(text, 'cache', true)).toEqual(['problems']);
  expect(await outcomeOf(text, 'cache')).toEqual(['warnings']);
});

test.each([
  ['an empty file', ''],
  ['a truncated file', fileOf('0.0.1', 1, [1]).slice(0, -3)],
  ['a file without a format version', '[1]'],
  ['invalid data that this version cannot have written', fileOf(tserfVersion(), 2, ['one'])],
  ['an entry that a downgrade keeps', fileOf('99.0.0', 2, [1, 'two'])],
])('%s is only a warning', async (_name, text) => {
  expect(await outcomeOf(text, 'record')).toEqual(['warnings']);
  expect(await outcomeOf(text, 'cache', true)).toEqual(['warnings']);
});

test('a file that can be migrated passes, and stays as it is', async () => {
  const path = join(temporaryDir(), 'a.json');
  writeFileSync(path, fileOf('0.0.1', 1, 7));
  const check = new StateCheck();

  const file = await check.open(path, { ...formatOf('record'), migrate: (data) => [data] });

  expect(file.value).toEqual([7]);
  expect(Object.values(check.findings).flat()).toEqual([]);
  expect(readFileSync(path, 'utf8')).toBe(fileOf('0.0.1', 1, 7));
});

test('each file of a directory is checked, and one that cannot be read is a note', async () => {
  const dir = temporaryDir();
  writeFileSync(join(dir, 'good.json'), fileOf('0.0.1', 2, [1]));
  writeFileSync(join(dir, 'old.json'), fileOf('0.0.1', 1, [1]));
  mkdirSync(join(dir, 'odd.json'));
  const check = new StateCheck();

  await check.openDirectory(dir, formatOf('record'));

  expect(check.findings).toEqual({
    problems: [expect.stringMatching(/old.json: .*an older version wrote it in format 1/)],
    warnings: [],
    notes: [expect.stringMatching(/odd.json was not checked/)],
  });
});
