import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TagChanges, Tags } from '@tserf/core';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { configuredChanges, LocalTags } from '../../../src/node/tags/local-tags.js';

let dir: string;
let file: string;
let log: string[];
let announced: TagChanges[];
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-tags-'));
  file = join(dir, 'tags.json');
  log = [];
  announced = [];
});
afterEach(() => rm(dir, { recursive: true }));

const open = (settings: { tags?: Tags; tagsFile?: string }): Promise<LocalTags> =>
  LocalTags.open({ tags: {}, tagsFile: undefined, protocol: 5, ...settings }, (level, text) =>
    log.push(`${level} ${text}`),
  );
const announce = async (changes: TagChanges): Promise<void> => void announced.push(changes);

test('without a file, the tags come from the configuration', async () => {
  const tags = await open({ tags: { role: 'web', dc: 'east' } });
  const changes = { set: { v: '2' }, delete: ['dc', 'nobody'] };

  await tags.update(changes, announce);

  expect(tags.current).toEqual({ role: 'web', v: '2' });
  expect(announced).toEqual([changes]);
  expect(log).toEqual([]);
});

test('a name that is both deleted and set is set', async () => {
  const tags = await open({ tags: { a: '1' } });

  await tags.update({ set: { a: '2' }, delete: ['a'] }, announce);

  expect(tags.current).toEqual({ a: '2' });
});

test('each change is in the file before it is sent, and the file restores the tags', async () => {
  await writeFile(file, '{"role":"web","x":"1"}');
  const tags = await open({ tagsFile: file });
  expect(log).toEqual([`INFO agent: Restored 2 tag(s) from ${file}`]);

  await tags.update({ set: { x: '2' }, delete: [] }, async () => {
    expect(JSON.parse(await readFile(file, 'utf8'))).toEqual({ role: 'web', x: '2' });
  });

  expect((await open({ tagsFile: file })).current).toEqual({ role: 'web', x: '2' });
});

test('the first change creates the file', async () => {
  const tags = await open({ tagsFile: file });
  await expect(readFile(file)).rejects.toThrow('ENOENT');

  await tags.update({ set: { a: '1' }, delete: [] }, announce);

  expect(await readFile(file, 'utf8')).toBe('{\n  "a": "1"\n}');
});

test('tags in the configuration are refused together with a tags file', async () => {
  await expect(open({ tags: { a: '1' }, tagsFile: file })).rejects.toThrow(
    'Tags config not allowed while using tag files',
  );
});

test('tags that are too long are refused and not written', async () => {
  const tags = await open({ tagsFile: file });
  await tags.update({ set: { a: '1' }, delete: [] }, announce);

  await expect(tags.update({ set: { b: 'x'.repeat(600) }, delete: [] }, announce)).rejects.toThrow(
    'Encoded length of tags exceeds limit of 512 bytes',
  );

  expect(tags.current).toEqual({ a: '1' });
  expect((await open({ tagsFile: file })).current).toEqual({ a: '1' });
  expect(announced).toHaveLength(1);
});

test('a change is refused and logged if the file cannot be written', async () => {
  const tags = await open({ tagsFile: join(dir, 'no', 'tags.json') });

  await expect(tags.update({ set: { a: '1' }, delete: [] }, announce)).rejects.toThrow(
    /^Failed to write tags file: open .*no such file or directory$/,
  );

  expect(tags.current).toEqual({});
  expect(announced).toEqual([]);
  expect(log).toEqual([expect.stringMatching(/^ERR agent: Failed to write tags file: open /)]);
});

test('simultaneous changes are applied in order, without waiting for announcements', async () => {
  const tags = await open({ tagsFile: file });
  const never = (changes: TagChanges) => announce(changes).then(() => new Promise<void>(() => {}));

  void tags.update({ set: { a: '1' }, delete: [] }, never);
  void tags.update({ set: { b: '2' }, delete: [] }, never);
  await tags.update({ set: { a: '3' }, delete: [] }, announce);

  expect(announced.map(({ set }) => set)).toEqual([{ a: '1' }, { b: '2' }, { a: '3' }]);
  expect(tags.current).toEqual({ a: '3', b: '2' });
});

test('a failed change does not block the next one', async () => {
  const tags = await open({});
  const failed = tags.update({ set: { a: 'x'.repeat(600) }, delete: [] }, announce);

  await tags.update({ set: { a: '1' }, delete: [] }, announce);

  await expect(failed).rejects.toThrow('Encoded length');
  expect(tags.current).toEqual({ a: '1' });
});

test('a reload applies configuration changes and keeps tags set at runtime', async () => {
  const before = { role: 'web', dc: 'east', v: '1' };
  const tags = await open({ tags: before });
  await tags.update({ set: { dc: 'west', run: 'time' }, delete: ['role'] }, announce);

  await tags.update(
    configuredChanges(before, { role: 'web', dc: 'east', v: '2', new: 'x' }) ?? {},
    announce,
  );

  expect(tags.current).toEqual({ dc: 'west', run: 'time', v: '2', new: 'x' });
});

test('a tag that was removed from the configuration is deleted, with any name', async () => {
  const before = { constructor: '1', b: '2' } as Tags;
  const tags = await open({ tags: before });

  await tags.update(configuredChanges(before, { b: '2' }) ?? {}, announce);

  expect(tags.current).toEqual({ b: '2' });
});

test('a tag has the values of all plugins, and is sent only when it changes', async () => {
  const tags = await open({ tagsFile: file });
  const uptime = {};
  const deploy = {};

  await tags.setForPlugin(uptime, 'busy', 'web', announce);
  await tags.setForPlugin(deploy, 'busy', 'redis,web', announce);
  await tags.setForPlugin(uptime, 'busy', undefined, announce);
  await tags.setForPlugin(deploy, 'busy', undefined, announce);

  expect(announced).toEqual([
    { set: { busy: 'web' }, delete: [] },
    { set: { busy: 'redis,web' }, delete: [] },
    { set: {}, delete: ['busy'] },
  ]);
  await expect(readFile(file)).rejects.toThrow('ENOENT');
});

test("an operator's tag overrides those of plugins until it is deleted", async () => {
  const tags = await open({ tags: { busy: 'by hand' } });

  await tags.setForPlugin({}, 'busy', 'true', announce);
  expect(announced).toEqual([]);
  await tags.update({ set: {}, delete: ['busy'] }, announce);

  expect(announced).toEqual([{ set: { busy: 'true' }, delete: [] }]);
});

test('a plugin tag that is too long is refused, and does not block others', async () => {
  const tags = await open({});
  const plugin = {};
  await expect(tags.setForPlugin(plugin, 'note', 'x'.repeat(600), announce)).rejects.toThrow(
    'Encoded length of tags exceeds limit of 512 bytes',
  );

  await tags.setForPlugin(plugin, 'down', 'web', announce);

  expect(announced).toEqual([{ set: { down: 'web' }, delete: [] }]);
});

test('all plugins together change the down tag at most once every ten seconds', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const tags = await open({});
  const uptime = {};
  const deploy = {};
  const sent = () => announced.map(({ set }) => set?.['down']);

  await tags.setForPlugin(uptime, 'down', 'web', announce);
  await tags.setForPlugin(deploy, 'down', 'shop', announce);
  await tags.setForPlugin(uptime, 'down', 'redis', announce);
  await vi.advanceTimersByTimeAsync(9_999);
  expect(sent()).toEqual(['web']);
  await vi.advanceTimersByTimeAsync(1);
  expect(sent()).toEqual(['web', 'redis,shop']);

  await tags.setForPlugin(deploy, 'down', undefined, announce);
  await tags.setForPlugin(deploy, 'down', 'shop', announce);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(sent()).toEqual(['web', 'redis,shop']);
});

test('after a restart, services stay down until the plugins have had time to check them', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const before = await open({});
  const tags = await open({});
  await before.restoreDown(file, announce);
  await before.setForPlugin({}, 'down', 'redis,web', async () => {});

  await tags.restoreDown(file, announce);
  expect(tags.current).toEqual({ down: 'redis,web' });
  await tags.setForPlugin({}, 'down', 'web', announce);
  await vi.advanceTimersByTimeAsync(10_000);
  await tags.update({}, announce);

  expect(announced).toEqual([{ set: { down: 'web' }, delete: [] }]);
});
