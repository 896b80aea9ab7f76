import { on, once } from 'node:events';
import { expect, expectTypeOf, test, vi } from 'vitest';
import type { ClusterEvent, UserEvent } from '../../src/cluster/cluster-events.js';
import { deployed, eventNotice, joined, turn, useFakeEngines } from './fake-engine.js';
import { start } from './started-handle.js';

// These tests cover the conventions that Node.js developers expect any library to follow.

vi.mock(
  '../../src/engine/thread/host.js',
  async () => (await import('./fake-engine.js')).fakeHosts,
);
useFakeEngines();

test('`once` and `on` of node:events work with a cluster', async () => {
  const { cluster, host } = await start();
  const first = once(cluster, 'user');
  const all = on(cluster, 'user');

  host.notify(eventNotice(deployed), eventNotice(deployed));

  expect(await first).toMatchObject([{ name: 'deploy' }]);
  expect((await all.next()).value).toMatchObject([{ name: 'deploy' }]);
  await all.return?.();
  expect(cluster.listenerCount('user')).toBe(0);
});

test('`on` from node:events throws a catchable error when aborted', async () => {
  const { cluster } = await start();
  const read = async () => {
    for await (const _ of on(cluster, 'user', { signal: AbortSignal.timeout(5) }));
  };

  await expect(read()).rejects.toMatchObject({ name: 'AbortError' });
});

test('an engine crash rejects pending `once` calls and needs no error listener', async () => {
  const { cluster, host } = await start();
  const waiting = once(cluster, 'user');

  host.listener.ended(new Error('out of memory'));

  await expect(waiting).rejects.toMatchObject({ code: 'ENGINE_DIED' });
});

test('unknown event names are rejected with a suggestion', async () => {
  const { cluster } = await start();

  expect(() => cluster.on('membr-join', () => undefined)).toThrow(
    "unknown event 'membr-join', did you mean 'member-join'?",
  );
});

test('listeners receive correctly typed events', async () => {
  const { cluster } = await start();

  cluster.on('user', (event) => expectTypeOf(event).toEqualTypeOf<UserEvent>());
  cluster.once('event', (event) => expectTypeOf(event).toEqualTypeOf<ClusterEvent>());
  cluster.on('member-join', ({ members }) =>
    expectTypeOf(members[0]?.address).toEqualTypeOf<string | undefined>(),
  );
});

test('aborting a signal rejects pending operations with its reason', async () => {
  const { cluster, host } = await start();
  const running = await cluster.query('load');
  const aborting = new AbortController();
  const { signal } = aborting;
  const query = await cluster.query('load', undefined, { signal });
  const events = cluster.events({ signal });
  host.answers = false;
  const joining = cluster.join(['10.0.0.5'], { signal });
  host.notify(eventNotice(joined('a')));

  aborting.abort(new Error('enough'));

  await expect(joining).rejects.toThrow('enough');
  await expect(query.finished).rejects.toThrow('enough');
  await expect(query.responses().next()).rejects.toThrow('enough');
  expect(await events.next()).toMatchObject({ value: { type: 'member-join' } });
  await expect(events.next()).rejects.toThrow('enough');
  expect(await Promise.race([running.finished, turn()])).toBeUndefined();
  expect(host.sent.filter(({ type }) => type === 'endQuery')).toHaveLength(1);
});

test('`close` leaves, shuts down, and may be called twice', async () => {
  const { cluster, host } = await start();

  await Promise.all([cluster.close(), cluster.close()]);

  expect(host.sent.map(({ type }) => type)).toEqual(['start', 'seekSeeds', 'leave', 'shutdown']);
});

test('`close` gives up on the leave after five seconds', async () => {
  const { cluster, host } = await start();
  host.answers = false;
  vi.useFakeTimers();

  const closing = cluster.close();
  await vi.advanceTimersByTimeAsync(5_000);
  host.answers = true;
  await vi.advanceTimersByTimeAsync(2_000);
  await closing;

  expect(host.stopped).toBe(true);
});
