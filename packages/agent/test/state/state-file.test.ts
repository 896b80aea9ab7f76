import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { tserfVersion } from '@tserf/core/internal';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { CheckHistory } from '../../src/health/check-history.js';
import { listFormat } from '../../src/state/format.js';
import { StateFiles } from '../../src/state/state-files.js';
import { diskStorage } from '../../src/state/storage.js';
import { openEnum } from '../../src/system/open-enum.js';

const record = listFormat({ version: 2, kind: 'record', entry: z.int() });
const cache = listFormat({ version: 2, kind: 'cache', entry: z.int() });
const unreadable = { code: 'STATE_UNREADABLE' };

function setUp(text?: string) {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-state-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'state.json');
  if (text !== undefined) writeFileSync(path, text);
  const reporter = { warn: vi.fn(), logError: vi.fn() };
  const write = vi.fn(diskStorage.write);
  const start = () => new StateFiles(reporter, { ...diskStorage, write });
  const texts = () =>
    readdirSync(dir)
      .sort()
      .map((name) => readFileSync(join(dir, name), 'utf8'));
  return { dir, path, ...reporter, write, start, texts };
}

const stored = (data: readonly number[]) =>
  `${JSON.stringify({ version: 2, tserf: tserfVersion(), data })}\n`;

test('concurrent updates build on each other, and survive a restart', async () => {
  const { path, start, warn } = setUp();
  const file = await start().open(path, record);

  await Promise.all([1, 2, 3].map((each) => file.update((list) => [...list, each])));

  expect((await start().open(path, record)).value).toEqual([1, 2, 3]);
  expect(warn).not.toHaveBeenCalled();
});

test('a value that could not be read back is not written', async () => {
  const { path, start, texts } = setUp(stored([1]));
  const file = await start().open(path, record);

  await expect(file.write([1.5])).rejects.toThrow('does not match the schema');
  expect(file.value).toEqual([1]);
  expect(await file.save([1.5])).toContain('does not match the schema');

  expect(texts()).toEqual([stored([1])]);
});

describe('a file in an earlier format', () => {
  const migrating = { ...record, migrate: (data: unknown) => Object.values(Object(data)) };

  test('is migrated, and rewritten by the next change', async () => {
    const { path, start, texts } = setUp('{"version":1,"data":{"a":1}}');
    const file = await start().open(path, migrating);

    await file.update((list) => [...list, 2]);

    expect(texts()).toEqual([stored([1, 2])]);
  });

  test('is unreadable if the result of the migration is invalid', async () => {
    const { path, start } = setUp('{"version":1,"data":{"a":"one"}}');

    expect((await start().open(path, migrating)).problem).toContain('migrated from format 1');
  });
});

test('saves that arrive during a write are merged, and the last one wins', async () => {
  const { path, start, write, texts } = setUp();
  const file = await start().open(path, record);

  await Promise.all([file.save([0]), file.write([1]), file.save([2]), file.save([3])]);

  expect([file.value, texts()]).toEqual([[3], [stored([3])]]);
  expect(write).toHaveBeenCalledTimes(3);
});

test('on a full disk, a write has no effect, and a save takes effect in memory', async () => {
  const { path, start, write, logError } = setUp(stored([1]));
  const files = start();
  const file = await files.open(path, record);
  write.mockRejectedValue(new Error('no space left'));

  await expect(file.write([2])).rejects.toThrow('no space left');
  expect(file.value).toEqual([1]);

  await file.save([3]);
  expect(await file.save([4])).toContain('no space left');
  expect((await files.open(path, record)).value).toEqual([4]);
  expect(logError).toHaveBeenCalledOnce();
});

test('changes are rejected once too many wait for a disk that hangs', async () => {
  const { path, start, write } = setUp();
  const file = await start().open(path, record);
  write.mockReturnValue(new Promise(() => {}));

  for (let count = 0; count < 1_000; count += 1) void file.write([count]);

  await expect(file.write([])).rejects.toMatchObject({ code: 'STATE_BUSY' });
});

describe.for([
  ['empty', '', []],
  ['truncated', '{"version":2,"data":[1,"swordfish', []],
  ['unversioned', '[1]', []],
  ['newer', '{"version":3,"data":[1]}', []],
  ['partly invalid', '{"version":2,"data":[1,"swordfish",3]}', [1, 3]],
] as const)('a file that is %s', ([, text, usable]) => {
  test('blocks a record until it is restored', async () => {
    const { path, start, warn, logError, texts } = setUp(text);
    const file = await start().open(path, record);

    expect(() => file.value).toThrow(expect.objectContaining(unreadable));
    expect(file.salvaged).toEqual(usable);
    await expect(file.write([9])).rejects.toMatchObject(unreadable);
    await expect(file.delete()).rejects.toMatchObject(unreadable);
    expect(await file.save([9])).toContain(path);
    expect(texts()).toEqual([text]);
    for (const report of [warn, logError]) expect(report.mock.calls).toEqual([[file.problem]]);
    expect(file.problem).not.toContain('swordfish');

    await file.restore([7]);
    expect([file.value, texts()]).toEqual([[7], [stored([7]), text]]);
    expect(warn).toHaveBeenLastCalledWith(undefined);
  });

  test('is reported and kept by a cache, which goes on with the usable part', async () => {
    const { path, start, warn, texts } = setUp(text);

    const file = await start().open(path, cache);

    expect([file.value, texts()]).toEqual([usable, [stored(usable), text]]);
    expect(warn.mock.calls).toEqual([[expect.stringContaining(path)]]);
  });
});

test('a record is still unreadable after a restore has failed', async () => {
  const { path, start, write } = setUp('');
  write.mockRejectedValue(new Error('no space left'));

  await expect((await start().open(path, record)).restore([1])).rejects.toThrow();

  expect((await start().open(path, record)).problem).toBeDefined();
});

test('a read error blocks a record until it is opened again successfully', async () => {
  const { path, start, warn } = setUp();
  const files = start();
  mkdirSync(path);
  const file = await files.open(path, record);
  expect(file.problem).toBeDefined();

  rmSync(path, { recursive: true });
  await files.open(path, record);

  expect(file.value).toEqual([]);
  expect(warn).toHaveBeenLastCalledWith(undefined);
});

test('a directory gives any key a file of its own', async () => {
  const { dir, start, texts } = setUp();
  const keys = ['shop', 'Shop', '../shop', '/', 'x'.repeat(1_024)];
  const before = await start().openDirectory(dir, record);
  for (const [index, key] of keys.entries()) await before.file(key).write([index]);
  await before.delete('shop');

  const after = await start().openDirectory(dir, record);

  expect(keys.map((key) => after.find(key)?.value[0])).toEqual([undefined, 1, 2, 3, 4]);
  expect(texts()).toHaveLength(4);
});

test('a file in place of a directory is not an empty directory', async () => {
  const { dir, start } = setUp();
  const path = join(dir, 'journals');
  writeFileSync(path, '');

  await expect(start().openDirectory(path, record)).rejects.toMatchObject({
    code: 'STATE_UNREADABLE',
    message: expect.stringContaining(path),
  });
});

test('the check history saves an outage that begins during a write', async () => {
  const { dir, start, write } = setUp();
  const open = () => new CheckHistory({ dir, stateFiles: start(), problem() {} });
  const before = open();
  before.add('web', { isDown: false }, true, 1_000);
  await Promise.resolve();
  expect(write).toHaveBeenCalledOnce();

  before.add('web', { isDown: true }, false, 1_000);
  await before.save();

  const after = open();
  after.restore();
  expect(after.services.get('web')?.isDown).toBe(true);
});

describe('after a downgrade', () => {
  const entry = z.object({ name: z.string(), state: openEnum(['good', 'tried'], 'tried') });
  const releases = listFormat({ version: 1, kind: 'record', entry });
  const writtenBy = (tserf: string, data: unknown) => JSON.stringify({ version: 1, tserf, data });
  const newer = [
    { name: ['unreadable'] },
    { name: '1', state: 'pinned' },
    { name: '2', state: 'good', size: 5 },
  ];

  test('a list is usable, and keeps the entries, values and fields of the newer version', async () => {
    const { path, start, texts, warn } = setUp(writtenBy('99.0.0', newer));
    const [third, fourth] = [
      { name: '3', state: 'good' },
      { name: '4', state: 'good' },
    ] as const;

    await (await start().open(path, releases)).update((list) => [...list, third]);
    const file = await start().open(path, releases);
    await file.update((list) => [...list, fourth]);

    expect(file.value.slice(0, 2)).toEqual([
      { name: '1', state: 'tried' },
      { name: '2', state: 'good' },
    ]);
    expect(texts()).toEqual([`${writtenBy('99.0.0', [...newer, third, fourth])}\n`]);
    expect(JSON.stringify(warn.mock.lastCall)).toContain('has 1 entry from tserf 99.0.0');
  });

  test('an object keeps its unknown fields, except in a part that was replaced', async () => {
    const schema = z.object({ active: entry, spare: entry, healthy: z.array(entry) });
    const [unreadable, one, two] = newer;
    const data = { owner: 'ada', active: two, spare: two, healthy: [unreadable, one] };
    const { path, start, texts } = setUp(writtenBy('99.0.0', data));
    const active = { name: '3', state: 'good' } as const;
    const file = await start().open(path, {
      version: 1,
      kind: 'record',
      schema,
      empty: {} as never,
    });

    await file.update((value) => ({ ...value, active }));

    expect(JSON.parse(texts().join('')).data).toEqual({ ...data, active });
  });

  test.for([
    [tserfVersion(), 'it contains invalid data (restore'],
    ['0.0.9', 'does not understand (go back to the version that wrote it'],
  ] as const)(
    'an unreadable entry from tserf %s makes the file unreadable',
    async ([tserf, text]) => {
      const { path, start } = setUp(writtenBy(tserf, newer));

      expect((await start().open(path, releases)).problem).toContain(text);
    },
  );
});
