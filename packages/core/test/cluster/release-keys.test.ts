import { expect, test, vi } from 'vitest';
import { type Cluster, Owners } from '../../src/index.js';
import { TestNetwork } from '../../src/testing/index.js';

const candidatesOf = (cluster: Cluster) => cluster.ownersOf('k').map(({ name }) => name);

/** Once `cluster` has no keys, its listener waits for `done`. */
function handOverUntil(cluster: Cluster, done: Promise<unknown>): void {
  cluster.watchOwners({}, async ({ members }) => {
    if (!members.some(({ name }) => name === cluster.name)) await done;
  });
}

test('a member that has released its keys is no candidate, and still answers', async () => {
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a' });
  const b = await network.start({ node: 'b' });
  a.onRequest('get', () => 'x');

  await a.releaseKeys();
  await network.agreement();

  expect([candidatesOf(a), candidatesOf(b)]).toEqual([['b'], ['b']]);
  expect(b.ownerOf('k', { quorum: 2 })).toBeUndefined();
  expect((await b.request('a', 'get')).text).toBe('x');
  await expect(a.updateTags({ delete: ['unfit'] })).rejects.toMatchObject({ code: 'REFUSED' });
});

test.for(['releaseKeys', 'close'] as const)('%s waits for an async listener', async (method) => {
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a' });
  const b = await network.start({ node: 'b' });
  const fetched = Promise.withResolvers<void>();
  a.onRequest('fetch', () => fetched.resolve());
  handOverUntil(a, fetched.promise);
  const ended = vi.fn();

  const releasing = a[method]().then(ended);
  await expect.poll(() => candidatesOf(b)).toEqual(['b']);
  await network.agreement();
  await network.agreement();
  expect(ended).not.toHaveBeenCalled();
  await b.request('a', 'fetch');

  await releasing;
});

test('close leaves, and warns, if a listener never finishes', async () => {
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a', logger });
  const b = await network.start({ node: 'b' });
  handOverUntil(a, new Promise(() => {}));

  await a.close();

  expect(logger.warn).toHaveBeenCalledWith(expect.stringContaining('await releaseKeys() first'));
  await expect.poll(() => b.member('a')?.status).toBe('left');
});

test('a shutdown ends the wait of close', async () => {
  const logger = { debug() {}, info() {}, warn: vi.fn(), error() {} };
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a', logger });
  handOverUntil(a, new Promise(() => {}));
  const closed = a.close();
  await expect.poll(() => a.local.tags).toEqual({ unfit: 'released' });

  await Promise.all([a.shutdown(), closed]);

  expect(logger.warn).not.toHaveBeenCalledWith(expect.stringContaining('watchOwners'));
});

test('close changes no tag if the listeners need no time', async () => {
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a' });
  const b = await network.start({ node: 'b' });
  a.watchOwners({}, () => {});

  await a.close();

  await expect.poll(() => b.member('a')?.status).toBe('left');
  expect(b.member('a')?.tags).toEqual({});
});

test('owners have the same fingerprint exactly if they rank alike', () => {
  const of = (...members: { name: string; tags?: Record<string, string> }[]) =>
    new Owners(members).fingerprint;
  const a = { name: 'a' };
  const unfit = (value: string) => ({ name: 'b', tags: { unfit: value } });

  expect(of(a, { name: 'b', tags: { version: '2' } })).toBe(of({ name: 'b' }, a));
  expect(of(a, unfit('blocked'))).toBe(of(a, unfit('starved')));
  const all = [of(), of(a), of(a, { name: 'b' }), of(a, unfit('blocked')), of(a, unfit('hung'))];
  expect(new Set(all).size).toBe(all.length);
});
