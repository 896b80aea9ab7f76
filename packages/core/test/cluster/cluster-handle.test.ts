import { expect, test, vi } from 'vitest';
import { Cluster } from '../../src/cluster/cluster.js';
import { ClusterError, JoinError } from '../../src/cluster/cluster-error.js';
import {
  deployed,
  eventNotice,
  hosts,
  joined,
  member,
  startNotices,
  startWith,
  turn,
  useFakeEngines,
} from './fake-engine.js';
import { logInto } from './log-lines.js';
import { start } from './started-handle.js';

vi.mock(
  '../../src/engine/thread/host.js',
  async () => (await import('./fake-engine.js')).fakeHosts,
);
useFakeEngines();

test('onEvent and the logger are called during startup, with a cluster that is ready for use', async () => {
  const received: unknown[] = [];
  startWith(...startNotices, eventNotice(joined('me')), {
    type: 'log',
    level: 'INFO',
    text: 'first',
  });

  const cluster = await Cluster.start({
    node: 'me',
    bind: '127.0.0.1',
    onEvent: (event, handle) => received.push(event, handle.local.name, handle.members.length),
    logger: logInto(received),
  });

  expect(received).toEqual([joined('me'), 'me', 1, 'info first']);
  expect(cluster.name).toBe('me');
});

test('the logger receives the log of a failed startup', async () => {
  const failed = { type: 'startFailed', code: 'NO_ADDRESS', message: 'no address' } as const;
  startWith({ type: 'log', level: 'WARN', text: 'why' }, failed);
  const lines: string[] = [];

  const starting = Cluster.start({ trustedNetwork: true, logger: logInto(lines) });

  await expect(starting).rejects.toMatchObject({ code: 'NO_ADDRESS' });
  expect(lines).toEqual(['warn why']);
});

test('an event reaches typed and catch-all listeners until they are removed', async () => {
  const { cluster, host } = await start();
  const received: string[] = [];
  const onJoin = () => received.push('member-join');
  cluster.on('member-join', onJoin).on('event', () => received.push('event'));
  await turn();
  received.length = 0;

  host.notify(eventNotice(joined('a')));
  cluster.off('member-join', onJoin);
  host.notify(eventNotice(joined('b')));

  expect(received).toEqual(['member-join', 'event', 'event']);
});

test('the member list tracks the engine, and is the same array until a member changes', async () => {
  const { cluster, host } = await start();

  host.notify({ type: 'memberChanged', member: member('a') });
  const first = cluster.members;
  expect(first.map(({ name }) => name)).toEqual(['me', 'a']);
  expect(cluster.members).toBe(first);
  host.notify({ type: 'memberChanged', member: member('a', 'failed') });
  host.notify({ type: 'memberChanged', member: { ...member('me'), tags: { role: 'web' } } });

  expect(cluster.member('a')?.status).toBe('failed');
  expect(cluster.local.tags).toEqual({ role: 'web' });
  host.notify({ type: 'memberForgotten', name: 'a' });
  expect(cluster.members.map(({ name }) => name)).toEqual(['me']);
  expect(first).toHaveLength(2);
});

test('listener errors are logged, and the other listeners still run', async () => {
  const lines: string[] = [];
  const { cluster, host } = await start({ logger: logInto(lines) });
  let received = 0;
  cluster.on('member-join', () => {
    throw new Error('broken');
  });
  cluster.on('member-join', () => Promise.reject(new Error('broken later')));
  cluster.on('member-join', () => {
    received += 1;
  });

  await turn();
  host.notify(eventNotice(joined('a')));
  await turn();

  expect(received).toBe(1);
  expect(new Set(lines)).toEqual(
    new Set([
      "error cluster: a listener for 'member-join' threw: Error: broken",
      "error cluster: a listener for 'member-join' threw: Error: broken later",
    ]),
  );
});

test('an error thrown by the logger becomes a process warning', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const broken = () => {
    throw new Error('broken');
  };
  const { host } = await start({ logger: { ...console, info: broken } });

  host.notify({ type: 'log', level: 'INFO', text: 'x' });
  await turn();

  expect(warn).toHaveBeenCalledTimes(1);
  warn.mockRestore();
});

test('a failed join lists every address as Serf does', async () => {
  const { cluster, host } = await start();
  host.answers = false;

  const joining = cluster.join(['a', 'b']);
  const errors = ['failed to join a: x', 'failed to resolve b: y'];
  host.done(host.last.request, { type: 'joined', contacted: 0, errors });

  const error = await joining.catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(JoinError);
  expect(error).toMatchObject({
    code: 'JOIN_FAILED',
    errors,
    message: '2 errors occurred:\n\t* failed to join a: x\n\t* failed to resolve b: y\n\n',
  });
});

test('a join succeeds if one address responds or the list is empty', async () => {
  const { cluster, host } = await start();
  host.answers = false;

  const joining = cluster.join(['a', 'b']);
  host.done(host.last.request, { type: 'joined', contacted: 1, errors: ['failed to join a: x'] });
  const empty = cluster.join([]);
  host.done(host.last.request, { type: 'joined', contacted: 0, errors: [] });

  expect(await joining).toBe(1);
  expect(await empty).toBe(0);
});

test("a refused request rejects with the node's error message", async () => {
  const { cluster, host } = await start();
  host.answers = false;

  const setting = cluster.updateTags({ set: { a: 'x' } });
  const message = 'Encoded length of tags exceeds limit of 512 bytes';
  host.done(host.last.request, { type: 'error', message });

  await expect(setting).rejects.toMatchObject({ code: 'REFUSED', message });
});

test('calling leave several times sends one request', async () => {
  const { cluster, host } = await start();

  await Promise.all([cluster.leave(), cluster.leave()]);
  await cluster.leave();

  expect(host.sent.filter(({ type }) => type === 'leave')).toHaveLength(1);
});

test('a shutdown happens once, resolves closed and ends all streams', async () => {
  const { cluster, host } = await start();
  const stream = cluster.events();

  await Promise.all([cluster.shutdown(), cluster.shutdown()]);

  expect(host.sent.filter(({ type }) => type === 'shutdown')).toHaveLength(1);
  expect(host.stopped).toBe(true);
  await cluster.closed;
  expect(await stream.next()).toEqual({ done: true, value: undefined });
  await expect(cluster.join(['a'])).rejects.toMatchObject({ code: 'SHUT_DOWN' });
  await expect(cluster.stats()).rejects.toBeInstanceOf(ClusterError);
});

test('an engine that does not acknowledge the shutdown is terminated', async () => {
  const { cluster, host } = await start();
  host.answers = false;
  vi.useFakeTimers();

  const down = cluster.shutdown();
  await vi.advanceTimersByTimeAsync(2_000);
  await down;

  expect(host.stopped).toBe(true);
});

test('when the engine crashes, all pending operations reject with the cause', async () => {
  const unhandled = vi.fn();
  process.on('unhandledRejection', unhandled);
  const lines: string[] = [];
  const { cluster, host } = await start({ logger: logInto(lines) });
  host.answers = false;
  await turn();
  const stream = cluster.events();
  const next = stream.next();
  const asked = cluster.stats();
  await turn();

  host.listener.ended(new Error('out of memory'));

  const death = { code: 'ENGINE_DIED', message: 'the engine stopped: out of memory' };
  await expect(asked).rejects.toMatchObject(death);
  await expect(next).rejects.toMatchObject(death);
  await expect(cluster.closed).rejects.toMatchObject({
    ...death,
    cause: { message: 'out of memory' },
  });
  await expect(cluster.leave()).rejects.toMatchObject(death);
  expect(lines).toEqual(['error serf: the engine stopped: out of memory']);
  await cluster.shutdown();
  await turn();
  expect(unhandled).not.toHaveBeenCalled();
  process.off('unhandledRejection', unhandled);
});

test('an unhandled engine failure does not crash the process', async () => {
  const unhandled = vi.fn();
  process.on('unhandledRejection', unhandled);
  const { host } = await start();

  host.notify({ type: 'died', message: 'a state that cannot be', stack: 'Error: …\n at x' });
  host.listener.ended(undefined);
  await turn();
  await turn();

  expect(unhandled).not.toHaveBeenCalled();
  process.off('unhandledRejection', unhandled);
});

test('a failed startup rejects with its code and stops the thread', async () => {
  startWith({ type: 'startFailed', code: 'BIND_FAILED', message: 'no such address' });

  await expect(Cluster.start({ node: 'me', bind: '127.0.0.1' })).rejects.toMatchObject({
    code: 'BIND_FAILED',
    message: 'no such address',
  });
  expect(hosts[0]?.stopped).toBe(true);
});

test('for await reads events until the shutdown', async () => {
  const { cluster, host } = await start();
  await turn();
  const names: (string | undefined)[] = [];

  const reading = (async () => {
    for await (const event of cluster) {
      names.push('members' in event ? event.members[0]?.name : event.name);
    }
  })();
  host.notify(eventNotice(joined('a')), eventNotice(deployed), eventNotice(joined('b')));
  await turn();
  await cluster.shutdown();
  await reading;

  expect(names).toEqual(['a', 'deploy', 'b']);
});

test('stats count the event at which a slow stream has ended', async () => {
  const { cluster, host } = await start();
  cluster.events();
  host.notify(...Array.from({ length: 20_000 }, (_, index) => eventNotice(joined(`m${index}`))));
  host.answers = false;

  const asking = cluster.stats();
  host.done(host.last.request, { type: 'stats', stats: { members: '1' } });

  expect(await asking).toMatchObject({ members: '1', dropped_deliveries: '1' });
});

test('a node that lost its name shuts down and rejects with the reason', async () => {
  const { cluster, host } = await start();
  const lost = { code: 'NAME_CONFLICT', message: /another member is also named 'me'/ };

  host.notify({ type: 'conflictLost' });

  await expect(cluster.join(['a'])).rejects.toMatchObject({ code: 'NAME_CONFLICT' });
  await expect(cluster.closed).rejects.toMatchObject({ code: lost.code });
  await expect(cluster.closed).rejects.toThrow(lost.message);
  expect(host.stopped).toBe(true);
  expect(host.sent.at(-1)).toEqual({ type: 'shutdown', request: 0 });
  await cluster.shutdown();
});
