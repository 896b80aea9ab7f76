import type { TimelineEntry } from '@tserf/agent/experimental';
import { expect, test } from 'vitest';
import { KindView } from '../src/server/view/kind-view.js';
import { PluginEntries } from '../src/server/view/plugin-entries.js';
import { rolloutPlugins } from '../src/server/view/rollout-plugins.js';
import { hostWith } from './query-host.js';

const kind = { command: 'flag', noun: 'flag' };
const evilNodes = (length: number) => Array.from({ length }, (_, index) => `evil-${index}`);

test('patterns in reported specs are compiled only up to a total cost', async () => {
  const spec = { version: '1', by: '', at: 0, to: { name: 'db|a{1000}b{1000}c{1000}' } };
  const resources = [...'abcdef'].map((name) => ({ name, spec: { ...spec, id: name } }));
  const view = new KindView(
    hostWith(['evil'], () => ({ kind, resources, history: {} })),
    'db',
    'flags',
  );

  await view.reports.ask();
  await view.update(undefined);

  expect(view.resources.map(({ nodes }) => nodes.length)).toEqual([1, 1, 1, 0, 0, 0]);
});

test('large reports are kept only up to a total size', async () => {
  const names = evilNodes(20);
  const resources = Array(250).fill({ name: 'x'.repeat(4_000) });
  const host = hostWith(names, () => ({ kind, resources, history: {} }));
  const view = new KindView(host, 'db', 'flags');

  await view.reports.ask();

  expect(names.filter((name) => view.reports.of(name))).toHaveLength(7);
});

/**
 * Creates members whose histories have these IDs, which double as timestamps. The ID of each entry
 * they send is added to `sent`.
 */
function withHistories(histories: Record<string, readonly number[] | undefined>, reason = '') {
  const sent: string[] = [];
  const host = hostWith(Object.keys(histories), (query, from, { ids = [] }) => {
    const history = { reconciliations: histories[from]?.join() ?? from };
    if (query === 'view') return { kind, resources: [], history };
    if (query === 'historyIds') return histories[from]?.map(String);
    sent.push(...ids);
    const entry = { action: 'reconcile', result: 'failed', reason, nodes: { count: 0, names: [] } };
    return ids.map((id) => ({ ...entry, id, beganMs: 0, endedMs: Number(id) }));
  });
  const view = new KindView(host, 'db', 'flags');
  async function poll(rounds: number): Promise<void> {
    await view.reports.ask();
    for (let round = 0; round < rounds; round += 1) await view.fetchHistories();
  }
  return { view, sent, poll };
}

test('each history entry is transferred once, however many members have it', async () => {
  const histories = { a: [1, 2, 3], b: [1, 2, 3], c: [2, 3, 4] };
  const { view, sent, poll } = withHistories(histories);

  await poll(2);
  for (const history of Object.values(histories)) history.push(5);
  await poll(2);

  expect(sent).toEqual(['1', '2', '3', '4', '5']);
  expect(view.entries).toHaveLength(5);
});

test('histories are kept only up to a total size', async () => {
  const { view, poll } = withHistories({ evil: [1, 2, 3, 4, 5, 6] }, 'x'.repeat(1_000_000));

  await poll(1);

  expect(view.entries.map(({ at }) => at)).toEqual([4, 5, 6]);
});

test('members that never send their histories do not starve the others', async () => {
  const silent = Object.fromEntries(evilNodes(40).map((name) => [name, undefined]));
  const { view, poll } = withHistories({ ...silent, good: [1] });

  await poll(3);

  expect(view.entries).toHaveLength(1);
});

test("made-up rollout kinds displace neither this node's kinds nor common ones", () => {
  const report = (...names: string[]) => ({
    plugins: names.map((name) => ({ name, traits: ['rollout'] })),
  });

  const plugins = rolloutPlugins(
    Object.entries({
      evil: report(...evilNodes(20), ...evilNodes(20)),
      self: report('own'),
      a: report('popular'),
      b: { plugins: [...report('popular').plugins, { name: 'backup', traits: ['other'] }] },
    }),
    'self',
  );

  expect(plugins).toHaveLength(12);
  expect(plugins).toEqual(expect.arrayContaining(['own', 'popular']));
});

function timelineEntry(id: number, fields: Partial<TimelineEntry> = {}): TimelineEntry {
  return {
    id: `${id}`,
    atMs: id,
    handler: 'backup',
    title: `${id}`,
    level: 'info',
    nodes: [],
    details: {},
    ...fields,
  };
}

test("a flood of timeline entries displaces only its sender's older ones", async () => {
  const details = { Padding: 'x'.repeat(1_000) };
  let next = 0;
  const flood = () => Array.from({ length: 200 }, () => timelineEntry(++next, { details }));
  const quiet = [timelineEntry(0, { title: 'quiet' })];
  const view = new PluginEntries(
    hostWith(['evil', 'good'], (_, from) => (from === 'evil' ? flood() : quiet)),
  );

  for (let round = 0; round < 30; round += 1)
    await view.fetch(new Map(Object.entries({ good: '0', evil: `${round}` })));

  const titles = view.entries.map(({ title }) => title);
  expect(JSON.stringify(view.entries).length).toBeLessThan(2_100_000);
  expect(titles).toEqual(expect.arrayContaining(['quiet', '6000']));
});

test('nodes that never send their timeline entries do not starve the others', async () => {
  const names = [...evilNodes(40), 'good'];
  const view = new PluginEntries(
    hostWith(names, (_, from) => (from === 'good' ? [timelineEntry(1)] : undefined)),
  );

  for (let round = 0; round < 3; round += 1)
    await view.fetch(new Map(names.map((name) => [name, '1'])));

  expect(view.entries).toHaveLength(1);
});

test('a timeline entry can neither be dated in the future nor hide its source', async () => {
  const forged = timelineEntry(1, { atMs: 8e15, details: { 'Reported by': 'backup on db' } });
  const view = new PluginEntries(hostWith(['evil'], () => [forged]));

  await view.fetch(new Map([['evil', '1']]));

  expect(view.entries[0]?.at).toBeLessThanOrEqual(Date.now());
  expect(view.entries[0]?.facts).toEqual({ 'Reported by': 'backup on evil' });
});
