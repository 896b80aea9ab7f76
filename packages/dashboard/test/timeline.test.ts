import { appendFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Recorder } from '@tserf/agent/http';
import { type SerfMember, UserEvent } from '@tserf/core';
import { readJson } from '@tserf/core/internal';
import { expect, test, vi } from 'vitest';
import { entrySchema } from '../src/api/schemas.js';
import { newestFirst, searchHistory } from '../src/server/timeline/search.js';
import { temporaryDir } from './served-agent.js';

const member = (name: string, status = 'alive', tags = {}) =>
  ({ name, status, tags, address: '10.0.0.1', port: 1 }) as SerfMember;

const open = (dir = temporaryDir(), log = () => {}) =>
  new Recorder(dir, member('self'), { log, warnUnreadable() {} });

/**
 * An entry's ID consists of its time and a counter, so a restart within the same millisecond would
 * repeat one.
 */
async function reopen(dir: string): Promise<Recorder> {
  const closedMs = Date.now();
  await vi.waitUntil(() => Date.now() > closedMs, { interval: 1 });
  return open(dir);
}

async function entriesOf(recorder: Recorder) {
  await recorder.stop();
  return newestFirst((await recorder.lines()).flatMap((line) => readJson(entrySchema, line) ?? []));
}

test('returns member events page by page', async () => {
  const recorder = open();
  recorder.record({ type: 'member-join', members: [member('a'), member('b')] });
  recorder.record({ type: 'member-update', members: [member('a', 'alive', { down: 'web' })] });
  recorder.record({ type: 'member-failed', members: [member('a', 'failed', { down: 'web' })] });
  recorder.record({ type: 'member-join', members: [member('a', 'alive', { role: 'db' })] });
  const all = await entriesOf(recorder);

  const first = searchHistory(all, { node: 'a', limit: 4 });
  const second = searchHistory(all, { node: 'a', limit: 4, before: first.entries.at(-1)?.id });

  expect(first.entries.map(({ type }) => type)).toEqual(['tags', 'up', 'returned', 'failed']);
  expect(second.entries).toMatchObject([
    { type: 'down', name: 'web' },
    { type: 'joined', nodes: ['a', 'b'] },
  ]);
  expect([first.hasMore, second.hasMore]).toEqual([true, false]);
});

test('event floods are aggregated, use bounded space, and do not evict node history', async () => {
  const recorder = open();
  const event = new UserEvent({ name: 'tick', payload: 'x'.repeat(500) });

  for (let floods = 0; floods < 60; floods += 1) {
    for (let count = 0; count < 150; count += 1) recorder.record(event);
    await recorder.stop();
  }

  const entries = await entriesOf(recorder);
  expect(entries[0]).toMatchObject({ type: 'dropped', facts: { Count: '100' } });
  expect(entries.at(-1)).toMatchObject({ type: 'started' });
  expect(JSON.stringify(entries).length).toBeLessThan(1_200_000);
});

test('a line truncated by a crash does not corrupt other lines', async () => {
  const dir = temporaryDir();
  appendFileSync(join(dir, 'node-timeline.jsonl'), '\n{"id":"17');

  expect(await entriesOf(open(dir))).toMatchObject([{ type: 'started' }]);
});

test('NUL bytes from a power failure do not hide the preceding entry', async () => {
  const dir = temporaryDir();
  await open(dir).stop();
  appendFileSync(join(dir, 'node-timeline.jsonl'), Buffer.alloc(100));

  expect(await entriesOf(await reopen(dir))).toHaveLength(2);
});

test('keeps entries in memory and warns once while the disk is failing', async () => {
  const dir = join(temporaryDir(), 'file');
  const log = vi.fn();
  writeFileSync(dir, '');
  const recorder = open(dir, log);
  await recorder.stop();

  expect(await entriesOf(recorder)).toHaveLength(1);
  expect(log).toHaveBeenCalledOnce();

  rmSync(dir);
  await recorder.stop();
  expect(await entriesOf(await reopen(dir))).toHaveLength(2);
});

test.each(['deploy-failed', 'push-succeeded', 'build-failed'])(
  'records a user event named %s',
  async (name) => {
    const recorder = open();

    recorder.record(new UserEvent({ name }));

    expect(await entriesOf(recorder)).toContainEqual(
      expect.objectContaining({ kind: 'event', name }),
    );
  },
);

test('records a change of the drain tag', async () => {
  const recorder = open();

  recorder.record({ type: 'member-update', members: [member('self', 'alive', { drain: 'true' })] });

  expect((await entriesOf(recorder))[0]).toMatchObject({
    type: 'tags',
    facts: { Before: 'none', After: 'drain=true' },
  });
});

test('frequent tag changes do not displace the failure of a node', async () => {
  const recorder = open();
  recorder.record({ type: 'member-failed', members: [member('a', 'failed')] });

  for (let change = 0; change < 2_000; change += 1) {
    const tags = { note: `${change}`.repeat(100) };
    recorder.record({ type: 'member-update', members: [member('self', 'alive', tags)] });
    if (change % 50 === 0) await recorder.stop();
  }

  expect(await entriesOf(recorder)).toContainEqual(expect.objectContaining({ type: 'failed' }));
});

test('an unreadable file is reported, and rotation does not replace it', async () => {
  const dir = temporaryDir();
  const path = join(dir, 'node-timeline.jsonl');
  mkdirSync(`${path}.old`);
  writeFileSync(path, '\n'.repeat(600_000));
  const warnUnreadable = vi.fn();
  const recorder = new Recorder(dir, member('self'), { log() {}, warnUnreadable });

  expect(await entriesOf(recorder)).toHaveLength(1);
  expect(warnUnreadable).toHaveBeenCalledWith(`${path}.old`, expect.stringMatching(/^cannot read/));

  await recorder.stop();
  expect(readdirSync(dir)).toContainEqual(expect.stringContaining('.old.unreadable-'));
});
