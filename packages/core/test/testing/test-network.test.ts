import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Cluster } from '../../src/index.js';
import { TestNetwork } from '../../src/testing/index.js';
import { statuses } from '../cluster/nodes.js';

let network: TestNetwork;
let a: Cluster;
let b: Cluster;
let c: Cluster;
beforeEach(async () => {
  network = new TestNetwork();
  const start = (node: string) => network.start({ node });
  [a, b, c] = await Promise.all([start('a'), start('b'), start('c')]);
  for (const member of [a, b, c]) member.onRequest('echo', ({ text }) => text);
  await network.agreement();
});
afterEach(() => network.stop());

const allAlive = { a: 'alive', b: 'alive', c: 'alive' };

test('members that start together, or by their own code, form one cluster', async () => {
  const stop = vi.fn();
  await Cluster.start({ ...network.options({ node: 'd' }, stop), tags: { role: 'db' } });
  await network.agreement();

  expect([a, b, c].map((each) => each.member('d')?.tags)).toEqual(Array(3).fill({ role: 'db' }));
  await network.crash('d');
  expect(stop).toHaveBeenCalledOnce();
  await (await Cluster.start(network.options({ node: 'd' }, stop))).close();
  await network.stop();
  expect(stop).toHaveBeenCalledTimes(2);
  await Promise.all([a.closed, b.closed, c.closed]);
});

test('a crash is a failure that goes unnoticed at first, and the member can return', async () => {
  const failed = once(a, 'member-failed');
  b.onRequest('crash', () => void network.crash('b'));

  await expect(a.request('b', 'crash')).rejects.toMatchObject({ mayHaveRun: true });
  await failed;
  await network.agreement();
  expect(statuses(c)).toEqual({ ...allAlive, b: 'failed' });
  const again = await network.start({ node: 'b' });
  again.onRequest('echo', () => 'again');
  await network.agreement();

  expect((await c.request('b', 'echo')).text).toBe('again');
});

test('a member can return before its crash has been noticed', async () => {
  void network.crash('b');
  expect(statuses(a)).toEqual(allAlive);
  const again = await network.start({ node: 'b' });
  again.onRequest('echo', () => 'again');
  await network.agreement();

  expect((await a.request('b', 'echo')).text).toBe('again');
});

test('a partition stops calls and gossip at once, and heals', async () => {
  const events = vi.fn();
  a.on('user', events);
  await a.request('b', 'echo');

  const noticed = network.partition(['a']);
  await b.event('hello');
  await expect(a.request('b', 'echo')).rejects.toMatchObject({ code: 'UNREACHABLE' });
  await noticed;

  expect(statuses(a)).toEqual({ a: 'alive', b: 'failed', c: 'failed' });
  expect([b, c].map(statuses)).toEqual(Array(2).fill({ ...allAlive, a: 'failed' }));
  expect((await b.request('c', 'echo', 'x')).text).toBe('x');
  expect(events).not.toHaveBeenCalled();
  await network.heal();
  expect([a, b, c].map(statuses)).toEqual([allAlive, allAlive, allAlive]);
  expect((await a.request('b', 'echo', 'x')).text).toBe('x');
});

test('a delay slows one link in both directions, keeps the order, and fails nobody', async () => {
  const arrived: string[] = [];
  b.onRequest('note', ({ text }) => void arrived.push(text));
  const failed = vi.fn();
  a.on('member-failed', failed);
  await a.request('b', 'note', 'open');
  network.delay('b', 'a', 300);

  // On a busy machine, this call expires before it can run, so it has no part in the order.
  const late = a.request('b', 'echo', 'x', { timeoutMs: 550 });
  await expect(late).rejects.toMatchObject({ code: 'TIMEOUT' });
  const delayed = a.request('b', 'note', 'delayed');
  // Lets the call get on its way, where the next one could overtake it.
  await sleep(50);
  const healed = network.heal();
  await Promise.all([delayed, a.request('b', 'note', 'direct'), healed]);

  expect(arrived).toEqual(['open', 'delayed', 'direct']);
  expect(failed).not.toHaveBeenCalled();
  network.delay('a', 'b', 600_000);
  expect((await c.request('b', 'echo', 'x')).text).toBe('x');
});

test('only the next response that matches is lost, after its responder has run', async () => {
  const respond = vi.fn();
  for (const member of [b, c]) member.onRequest('count', respond);
  const lost = network.loseNextResponse({ request: 'count', from: 'b', to: 'a' });

  await Promise.all([a.request('b', 'echo'), a.request('c', 'count'), c.request('b', 'count')]);
  const error = { code: 'UNREACHABLE', mayHaveRun: true };
  await expect(a.request('b', 'count')).rejects.toMatchObject(error);
  await lost;
  await a.request('b', 'count');

  expect(respond).toHaveBeenCalledTimes(4);
});

test('a mistake is named, instead of testing nothing', async () => {
  expect(() => network.partition(['a', 'x'])).toThrow("no member 'x'");
  expect(() => network.partition('a' as never)).toThrow('must be an array');
  expect(() => network.crash('x')).toThrow("no running member 'x'");
  expect(() => network.loseNextResponse({ from: 'x' })).toThrow("no member 'x'");
  expect(() => network.delay('a', 'b', -1)).toThrow('delayMs');
  expect(() => network.loseNextResponse({ name: 'x' } as never)).toThrow("unknown option 'name'");
  await expect(network.start({ node: 'a' })).rejects.toThrow("already has a running member 'a'");
});
