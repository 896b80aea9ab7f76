import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NodePools } from '../../../src/health/pools/node-pools.js';
import type { PoolReader, PoolReading, PoolServer } from '../../../src/health/pools/pool.js';
import { publishedPoolsSchema } from '../../../src/health/pools/protocol.js';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => vi.useRealTimers());

const names = Array.from({ length: 150 }, (_, index) => `web-${index}`);

async function watch(
  read: PoolReader,
  tags = {},
  running: readonly string[] = [],
  rejected: readonly string[] = [],
) {
  const members = () => names.map((name) => ({ name, status: 'alive' as const, tags }));
  const host = {
    members,
    nodesWith: () => running,
    nodesLeftOut: () => rejected,
    changed: vi.fn(),
    warnOfPools: vi.fn(),
  };
  const pools = new NodePools(host);
  pools.watch(host, 'proxy', read);
  await vi.advanceTimersByTimeAsync(0);
  host.changed.mockClear();
  return { pools, ...host };
}

const rejecting = (count: number): PoolReading => ({
  service: 'shop',
  state: 'up',
  servers: names
    .slice(0, count)
    .map((node) => ({ node, state: 'rejected', reason: `at ${performance.now()}` })),
});

/** Returns a reader for a pool with one server, whose state changes each second. */
function playing(...states: (PoolServer['state'] | 'dead')[]): PoolReader {
  const startMs = performance.now();
  return () => {
    const state = states[Math.floor((performance.now() - startMs) / 1_000)] ?? states.at(-1);
    if (state === 'dead' || state === undefined)
      return { service: 'shop', state: 'down', reason: 'no process' };
    return { service: 'shop', state: 'up', servers: [{ node: 'web-0', state }] };
  };
}

test.each<[string, Parameters<typeof playing>]>([
  ['its agent starts', ['removed', 'checking', 'rejected']],
  ['it starts', [...Array(7).fill('dead'), 'removed', 'checking', 'rejected']],
  ['it restarts', [...Array(7).fill('rejected'), 'dead', 'removed', 'checking', 'rejected']],
])('a pool that rejects its server never looks healthy when %s', async (_, states) => {
  const { pools } = await watch(playing(...states));
  for (let second = 0; second < 20; second += 1) {
    expect(pools.list()?.[0]).not.toEqual(expect.objectContaining({ state: 'up', unused: [] }));
    await vi.advanceTimersByTimeAsync(1_000);
  }
  expect(pools.list()).toMatchObject([{ state: 'up', unused: [{ state: 'rejected' }] }]);
});

test('a rejection is published once it has lasted, and only once', async () => {
  const read = vi.fn<PoolReader>(() => rejecting(1)).mockImplementationOnce(playing('used'));
  const { pools, changed } = await watch(read);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(changed).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(changed).toHaveBeenCalledOnce();
  expect(pools.list()).toMatchObject([{ unused: [{ node: 'web-0' }], isTruncated: false }]);
});

test.each<[PoolServer['state'][], number]>([
  [['rejected', 'checking'], 1],
  [['removed'], 1],
  [['rejected', 'checking', 'used'], 1],
  [['checking'], 0],
])('for a server that cycles through %j, %i rejections are published', async (states, count) => {
  const stateNow = () => states[Math.floor(performance.now() / 1_000) % states.length] ?? 'used';
  const { pools } = await watch(() => ({
    service: 'shop',
    state: 'up',
    servers: [{ node: 'web-0', state: stateNow() }],
  }));
  await vi.advanceTimersByTimeAsync(20_000);
  expect(pools.list()?.[0]?.unused).toMatchObject(Array(count).fill({ state: 'rejected' }));
});

test('the rejection of a drained server is not published', async () => {
  const { changed } = await watch(() => rejecting(1), { drain: 'shop' });
  await vi.advanceTimersByTimeAsync(60_000);
  expect(changed).not.toHaveBeenCalled();
});

test.each<[PoolServer['state'], string[]]>([
  ['used', []],
  ['rejected', ['web-0', 'web-1']],
])('while the only selected server is %s, the unused nodes are %j', async (state, unused) => {
  const reading = { service: 'shop', state: 'up', servers: [{ node: 'web-0', state }] } as const;
  const { pools } = await watch(() => reading, {}, ['web-0', 'web-1']);
  await vi.advanceTimersByTimeAsync(6_000);
  expect(pools.list()?.[0]?.unused.map(({ node }) => node)).toEqual(unused);
});

test('a pool says that it does not select a node that another pool leaves out', async () => {
  const { pools } = await watch(playing('used'), {}, names, ['web-0', 'web-7']);
  await vi.advanceTimersByTimeAsync(6_000);
  expect(pools.list()?.[0]?.unused).toMatchObject([{ node: 'web-7', state: 'unselected' }]);
});

test('a server that has flapped is listed until it has been used for ten seconds', async () => {
  const { pools } = await watch(playing(...Array(4).fill(['rejected', 'used']).flat()));
  await vi.advanceTimersByTimeAsync(14_000);
  expect(pools.list()?.[0]?.unused).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(4_000);
  expect(pools.list()?.[0]?.unused).toEqual([]);
});

test('the list is cut to what peers accept', async () => {
  const { pools } = await watch(() => rejecting(150));
  await vi.advanceTimersByTimeAsync(6_000);
  expect(publishedPoolsSchema.parse(pools.list())).toMatchObject([{ isTruncated: true }]);
});

test('a pool without a service warns of its rejections', async () => {
  const { warnOfPools } = await watch(() => ({ ...rejecting(1), service: undefined }));
  await vi.advanceTimersByTimeAsync(6_000);
  expect(warnOfPools).toHaveBeenLastCalledWith(expect.stringContaining('proxy rejects web-0'));
});

test('a reader that hangs makes its pool unknown', async () => {
  const read = vi.fn<PoolReader>(() => new Promise(() => {})).mockReturnValueOnce(rejecting(0));
  const { pools } = await watch(read);
  await vi.advanceTimersByTimeAsync(7_000);
  expect(pools.list()).toMatchObject([{ service: 'shop', state: 'unknown' }]);
});

test('servers that ask together share one new reading', async () => {
  const read = vi.fn(() => rejecting(150));
  const { pools } = await watch(read);
  const answers = Promise.all(names.map((name) => pools.answer('shop', name)));
  await vi.advanceTimersByTimeAsync(500);
  expect((await answers).map(([pool]) => pool?.server?.node)).toEqual(names);
  expect(read).toHaveBeenCalledTimes(2);
});

test('pools are read at the same moment, whenever they were added', async () => {
  const timesMs = new Set<number>();
  const read = () => {
    timesMs.add(performance.now());
    return rejecting(0);
  };
  const { pools } = await watch(read);
  await vi.advanceTimersByTimeAsync(300);
  pools.watch({}, 'other', read);
  await vi.advanceTimersByTimeAsync(100);
  timesMs.clear();

  await vi.advanceTimersByTimeAsync(10_000);

  expect(timesMs.size).toBe(10);
});

test('a routine reading that a server has joined counts as requested', async () => {
  const read = vi.fn<PoolReader>(() => rejecting(0));
  const { pools } = await watch(read);
  // The routine reading has to wait for the pause after this one.
  await vi.advanceTimersByTimeAsync(980);
  await pools.answer('shop', 'web-1');
  await vi.advanceTimersByTimeAsync(30);
  read.mockClear();

  void pools.answer('shop', 'web-1');
  await vi.advanceTimersByTimeAsync(1_000);

  expect(read.mock.calls.map(([, occasion]) => occasion)).toEqual(['requested', 'routine']);
});

test('two pools of one service get different names', async () => {
  const { pools } = await watch(() => rejecting(0));
  pools.watch({}, 'proxy', () => ({ ...rejecting(0), service: 'blog' }));
  pools.watch({}, 'proxy', () => rejecting(0));
  await vi.advanceTimersByTimeAsync(100);

  expect(pools.list()?.map(({ name }) => name)).toEqual(['proxy', 'proxy', 'proxy-2']);
  expect(await pools.answer('shop', 'web-1')).toMatchObject([
    { name: 'proxy' },
    { name: 'proxy-2' },
  ]);
});

test.each([
  ['unknown', ['web-0']],
  ['down', undefined],
] as const)('a pool that becomes %s still keeps %j', async (state, kept) => {
  let read = playing('used');
  const { pools } = await watch((...args) => read(...args), { drain: 'true' });

  read = () => ({ service: 'shop', state, reason: 'no answer' });
  await vi.advanceTimersByTimeAsync(7_000);

  expect(pools.list()?.map((pool) => [pool.state, pool.kept])).toEqual([[state, kept]]);
});

test.each([
  ['used', ['web-0']],
  ['rejected', []],
] as const)('while it checks a last server that was %s, a pool keeps %j', async (state, kept) => {
  let read = playing(state);
  const { pools } = await watch((...args) => read(...args), { drain: 'true' });

  read = playing('checking');
  await vi.advanceTimersByTimeAsync(7_000);

  expect(pools.list()?.[0]?.kept).toEqual(kept);
});

test.each([
  ['used', 'true', ['web-0']],
  ['rejected', 'true', []],
  ['used', 'shop', ['web-0']],
  ['rejected', 'shop', []],
  ['used', 'blog', undefined],
] as const)(
  'if its last server is %s with drain=%s, a pool keeps %j',
  async (state, drain, kept) => {
    const { pools } = await watch(playing(state), { drain });

    expect(publishedPoolsSchema.parse(pools.list())[0]?.kept).toEqual(kept);
  },
);

test('a pool says that it keeps a last server that is down', async () => {
  const { pools } = await watch(playing('used'), { down: 'shop' });

  expect(pools.list()?.[0]?.kept).toEqual(['web-0']);
});
