import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.js';
import { addressOf, shutDownAll, soon, start } from './nodes.js';

afterEach(shutDownAll);

/** Records the candidates of each call to a listener of `watchOwners`. */
function watch(cluster: Cluster): string[] {
  const seen: string[] = [];
  cluster.watchOwners({}, ({ members }) => seen.push(members.map(({ name }) => name).join()));
  return seen;
}

test('an offline node owns nothing, and never has all keys on its way into a cluster', async () => {
  const a = await start('a');
  const b = await start('b', { join: [addressOf(a)], startOffline: true });
  const seen = watch(b);
  expect(b.ownerOf('leader')).toBeUndefined();

  await Promise.all([b.goOnline(), b.goOnline()]);

  expect(b.ownersOf('leader')).toHaveLength(2);
  expect(seen.at(0)).toBe('');
  expect(seen.at(-1)).toBe('a,b');
  expect(seen).not.toContain('b');
});

test('a node that has joined does not wait for a silent address before it takes its keys', async () => {
  const silent = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const a = await start('a');
  const join = [`127.0.0.1:${(silent.address() as AddressInfo).port}`, addressOf(a)];

  const b = await start('b', { join, swim: { streamTimeoutMs: 600_000 } });

  expect(b.ownersOf('leader')).toHaveLength(2);
});

test('a node does not have all keys while it tries `serf.seeds`', async () => {
  const a = await start('a');
  const b = await start('b', { serf: { seeds: [addressOf(a)] }, startOffline: true });
  const seen = watch(b);

  await b.goOnline();

  await vi.waitFor(() => expect(seen.at(-1)).toBe('a,b'), soon);
  expect(seen).not.toContain('b');
});

const keyOf = (byte: number) => Buffer.alloc(32, byte).toString('base64');
const logger = { debug() {}, info() {}, warn() {}, error() {} };

test.each([
  ['another key', { encryptionKey: keyOf(1) }, { encryptionKey: keyOf(2) }],
  ['no key', {}, { encryptionKey: keyOf(2) }],
  ['another label', { label: 'one' }, { label: 'two' }],
])('a node whose seed has %s owns nothing, until that seed is off', async (_, theirs, own) => {
  const a = await start('a', { ...theirs, logger, thread: false });
  const b = await start('b', { ...own, logger, thread: false, join: [addressOf(a)] });
  const seen = watch(b);
  expect(b.ownerOf('leader')).toBeUndefined();

  await a.shutdown();

  await vi.waitFor(() => expect(seen).toEqual(['', 'b']), soon);
});

test('requests and queries wait for `start`, so that the next line can register responders', async () => {
  const silent = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const a = await start('a');
  const answers = once(a, 'member-join').then(async () => {
    const query = await a.query('who', '', { filterNodes: ['b'], timeoutMs: 5_000 });
    const first = async () => (await query.responses()[Symbol.asyncIterator]().next()).value;
    return Promise.all([a.request('b', 'who'), first()]);
  });

  const join = [`127.0.0.1:${(silent.address() as AddressInfo).port}`, addressOf(a)];
  const b = await start('b', { join });
  b.onRequest('who', () => 'b').onQuery('who', () => 'b');

  expect((await answers).map((answer) => answer?.text)).toEqual(['b', 'b']);
});

test('a newcomer is told of the keys that it has taken by joining', async () => {
  const a = await start('a');

  const seen = watch(await start('b', { join: [addressOf(a)] }));

  await vi.waitFor(() => expect(seen).toEqual(['a,b']), soon);
});

test.each(['leave', 'close', 'shutdown'] as const)(
  'a node owns nothing from the moment that %s is called, and its watchers are told',
  async (end) => {
    const a = await start('a');
    const seen = watch(a);
    await vi.waitFor(() => expect(seen).toEqual(['a']), soon);

    const ending = a[end]();

    expect(a.ownerOf('leader')).toBeUndefined();
    await ending;
    expect(seen).toEqual(['a', '']);
  },
);

test('a node that leaves while it is going online stays without keys', async () => {
  const a = await start('a', { startOffline: true });

  await Promise.all([a.goOnline(), a.leave()]);

  expect(a.ownerOf('leader')).toBeUndefined();
});

test('a node whose event loop is blocked ranks last, on all members', async () => {
  const a = await start('a', { maxBlockedMs: 200 });
  const b = await start('b', { join: [addressOf(a)], maxBlockedMs: 0 });
  const key = ['1', '2', '3', '4', '5', '6'].find((each) => b.ownerOf(each)?.name === 'a') ?? '';
  expect(b.ownerOf(key)?.name).toBe('a');

  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_000);

  await vi.waitFor(() => {
    for (const cluster of [a, b])
      expect(cluster.ownersOf(key).map(({ name }) => name)).toEqual(['b', 'a']);
  }, soon);
  expect(b.member('a')).toMatchObject({ status: 'alive', tags: { unfit: 'blocked' } });
});

test.each([
  [{ maxBlockedMs: 50 }, 'maxBlockedMs must be a whole number, 100 or more, or 0 to turn it off'],
  [{ maxBlockedMs: 5_000, thread: false }, "maxBlockedMs needs the engine's own thread"],
])('%j is refused', async (options, message) => {
  await expect(start('a', options)).rejects.toThrow(message);
});
