import { Client } from '@tserf/client';
import { UserEvent } from '@tserf/core';
import { describe, expect, test } from 'vitest';
import { alpha, beta, FakeHost, member, query, startServer } from './fake-host.js';

async function collect<T>(stream: AsyncIterable<T>): Promise<T[]> {
  const records: T[] = [];
  for await (const record of stream) records.push(record);
  return records;
}

test('a join returns the number of addresses that responded', async () => {
  await using rpc = await startServer();
  await using client = await Client.connect(rpc);

  expect(await client.join(['10.0.0.1', '10.0.0.2:7946'], { replay: true })).toBe(2);
  expect(await client.join([])).toBe(0);
  expect(rpc.host.asked).toEqual([
    ['join', ['10.0.0.1', '10.0.0.2:7946'], { replay: true }],
    ['join', [], { replay: false }],
  ]);
});

test('the client gets the text of an error unchanged', async () => {
  const host = new FakeHost();
  const refusal = '1 error occurred:\n\t* failed to join 127.0.0.1:1: …\n\n';
  host.join = () => Promise.reject(new Error(refusal));
  host.forceLeave = () => Promise.reject(new Error('timed out broadcasting node removal'));
  await using rpc = await startServer({}, host);
  await using client = await Client.connect(rpc);

  await expect(client.join(['127.0.0.1:1'])).rejects.toMatchObject({ message: refusal });
  await expect(client.forceLeave('x')).rejects.toThrow('timed out broadcasting node removal');
  expect(await client.members()).toHaveLength(2);
});

test('a force-leave forwards the node and the prune flag', async () => {
  await using rpc = await startServer();
  await using client = await Client.connect(rpc);

  await client.forceLeave('gone');
  await client.forceLeave('gone', { prune: true });

  expect(rpc.host.asked).toEqual([
    ['forceLeave', 'gone', { prune: false }],
    ['forceLeave', 'gone', { prune: true }],
  ]);
});

test('payloads may be JSON', async () => {
  await using rpc = await startServer();
  await using client = await Client.connect(rpc);

  await client.event('deploy', { version: 2 });

  expect(rpc.host.asked).toEqual([
    ['event', 'deploy', new Uint8Array(Buffer.from('{"version":2}')), false],
  ]);
});

test('members have readable addresses, and any tags', async () => {
  const host = new FakeHost();
  const tags = JSON.parse('{"__proto__":"x","constructor":"y","prototype":"z"}');
  host.list = [alpha, member('ü', { address: '2001:db8::1', status: 'failed', tags })];
  await using rpc = await startServer({}, host);
  await using client = await Client.connect(rpc);

  const members = await client.members();

  expect(members.map(({ name, address, status }) => [name, address, status])).toEqual([
    ['alpha', '127.0.0.1', 'alive'],
    ['ü', '2001:db8::1', 'failed'],
  ]);
  expect(JSON.stringify(members[1]?.tags)).toBe(JSON.stringify(tags));
  expect(members[0]?.versions).toEqual(alpha.versions);
});

test('handlers are returned unchanged', async () => {
  const host = new FakeHost();
  const none = { runningSince: undefined, problem: undefined, lastError: undefined };
  host.handlerList = [
    {
      name: './a.sh | ü',
      kind: 'script',
      state: 'idle',
      running: 0,
      waiting: 2,
      ...none,
      succeeded: 2 ** 40,
      failed: 0,
      timedOut: 1,
      retried: 0,
      dropped: 0,
      counters: { x: -0.5 },
      gauges: [{ name: 'size', value: 2, labels: { queue: 'mail' } }],
      plugin: 'mailer',
      traits: ['rollout'],
      lastResult: 'succeeded',
      lastResultAt: Date.now(),
      lastErrorAt: undefined,
    },
  ];
  await using rpc = await startServer({}, host);
  await using client = await Client.connect(rpc);

  expect(await client.handlers()).toEqual(host.handlerList);
});

test('ten thousand members fit in one response', async () => {
  const host = new FakeHost();
  host.list = Array.from({ length: 10_000 }, (_, index) =>
    member(`node-${index}`, { tags: { role: 'web', zone: `z${index % 3}` } }),
  );
  await using rpc = await startServer({}, host);
  await using client = await Client.connect(rpc);

  expect(await client.members()).toHaveLength(10_000);
  expect(await client.membersFiltered({ tags: { zone: 'z1' } })).toHaveLength(3_333);
});

describe('members-filtered', () => {
  const hostWith = () => {
    const host = new FakeHost();
    host.list = [alpha, beta, member('gamma', { status: 'failed' })];
    return host;
  };

  test.each([
    [{}, ['alpha', 'beta', 'gamma']],
    [{ name: 'a' }, []],
    [{ name: 'al.*' }, ['alpha']],
    [{ name: 'alp|ma' }, ['alpha', 'gamma']],
    [{ status: '*' }, ['alpha', 'beta', 'gamma']],
    [{ status: 'failed' }, ['gamma']],
    [{ status: 'ALIVE' }, []],
    [{ status: '(?i)ALIVE' }, ['alpha', 'beta']],
    [{ tags: { role: 'd.*' } }, ['beta']],
    [{ tags: { role: '' } }, ['gamma']],
    [{ tags: { nosuch: '.*' } }, ['alpha', 'beta', 'gamma']],
    [{ tags: { constructor: '' } }, ['alpha', 'beta', 'gamma']],
    [{ tags: { role: '.+' }, name: 'b.*' }, ['beta']],
  ])('%j lists %j', async (filter, names) => {
    await using rpc = await startServer({}, hostWith());
    await using client = await Client.connect(rpc);

    expect((await client.membersFiltered(filter)).map(({ name }) => name)).toEqual(names);
  });

  test.each([{ name: '[' }, { status: '(' }, { tags: { role: 'a**' } }])(
    'an invalid pattern in %j is answered with the reason and logged',
    async (filter) => {
      await using rpc = await startServer({}, hostWith());
      await using client = await Client.connect(rpc);

      const reason = /^Failed to compile regex: error parsing regexp: /;
      await expect(client.membersFiltered(filter)).rejects.toThrow(reason);

      expect(rpc.lines.at(-1)).toMatch(
        /^\[ERR\] agent\.ipc: Failed to evaluate request: Failed to compile regex: error parsing/,
      );
      expect(await client.members()).toHaveLength(3);
    },
  );

  test('a pattern that is too long is refused', async () => {
    await using rpc = await startServer({}, hostWith());
    await using client = await Client.connect(rpc);

    await expect(client.membersFiltered({ name: 'x'.repeat(5_000) })).rejects.toThrow(
      'the patterns are longer than 4096 characters in total',
    );
  });
});

describe('leave', () => {
  test('is answered before the agent shuts down', async () => {
    const host = new FakeHost();
    await using rpc = await startServer({}, host);
    host.shutdown = () => rpc.server.stop();
    await using client = await Client.connect(rpc);

    await client.leave();

    expect(rpc.lines).toContain('[INFO] agent.ipc: Graceful leave triggered');
    await expect(client.members()).rejects.toThrow('client closed');
    await expect(Client.connect(rpc)).rejects.toThrow('ECONNREFUSED');
  });

  test('shuts the agent down even if it fails', async () => {
    const host = new FakeHost();
    host.leave = () => Promise.reject(new Error('Leave already in progress'));
    await using rpc = await startServer({}, host);
    await using client = await Client.connect(rpc);

    await expect(client.leave()).rejects.toThrow('Leave already in progress');
    await client.members();

    expect(host.asked).toEqual([['shutdown']]);
    expect(rpc.lines).toContain('[ERR] agent.ipc: leave failed: Leave already in progress');
  });
});

test('stats are returned as sections of strings, even if they are slow to collect', async () => {
  const host = new FakeHost();
  const sections = { agent: { name: 'alpha' }, serf: { members: '2' }, tags: {} };
  host.stats = () => Promise.resolve(sections) as never;
  await using rpc = await startServer({}, host);
  await using client = await Client.connect(rpc);

  expect(await client.stats()).toEqual(sections);
});

test('an empty payload and no payload are distinguished in both directions', async () => {
  await using rpc = await startServer();
  await using client = await Client.connect(rpc);
  const stream = await client.events({ filter: 'user,query' });

  for (const payload of [undefined, new Uint8Array()]) {
    await client.event('deploy', payload);
    await client.query('load', payload);
    rpc.host.emit(new UserEvent({ name: 'deploy', payload }));
    rpc.host.emit(query({ payload }));
  }
  await client.stats();
  await stream.stop();

  expect(rpc.host.asked).toMatchObject([
    ['event', 'deploy', undefined, false],
    ['query', 'load', undefined, {}],
    ['event', 'deploy', new Uint8Array(), false],
    ['query', 'load', new Uint8Array(), {}],
  ]);
  const told = await collect(stream);
  expect(told.map((event) => 'payload' in event && event.payload)).toEqual([
    undefined,
    undefined,
    new Uint8Array(),
    new Uint8Array(),
  ]);
});

describe('stream', () => {
  const deploy = new UserEvent({ name: 'deploy', ltime: 2 ** 52 });
  const load = query({ ltime: 7 });
  const join = { type: 'member-join', members: [alpha] } as const;

  test('sends events that pass the filter, in order, and numbers the queries', async () => {
    await using rpc = await startServer();
    await using client = await Client.connect(rpc);
    const stream = await client.events({ filter: 'member-join,user:deploy,query' });
    const second = await client.events({ filter: 'query' });

    for (const event of [deploy, new UserEvent({ name: 'other' }), load, join, load]) {
      rpc.host.emit(event);
    }
    rpc.host.emit({ type: 'member-leave', members: [alpha] });
    await client.stats();
    await stream.stop();
    await second.stop();

    const got = await collect(stream);
    expect(got.map(({ type }) => type)).toEqual(['user', 'query', 'member-join', 'query']);
    expect(got[0]).toMatchObject({
      type: 'user',
      ltime: 2 ** 52,
      name: 'deploy',
      payload: undefined,
      coalesce: false,
    });
    expect(got[2]).toEqual({ type: 'member-join', members: [alpha] });
    const queries = [...got, ...(await collect(second))].filter(({ type }) => type === 'query');
    expect(new Set(queries.map((event) => 'id' in event && event.id))).toEqual(
      new Set([1, 2, 3, 4]),
    );
  });

  test('stops on `stop`, or when its connection closes', async () => {
    await using rpc = await startServer();
    const client = await Client.connect(rpc);
    const first = await client.events();
    await client.events();
    expect(rpc.host.subscribers).toBe(2);

    await first.stop();
    expect(rpc.host.subscribers).toBe(1);

    await client.close();
    await using other = await Client.connect(rpc);
    await other.stats();
    expect(rpc.host.subscribers).toBe(0);
  });

  test("counts toward its connection's limit", async () => {
    await using rpc = await startServer();
    await using client = await Client.connect(rpc);
    await Promise.all(Array.from({ length: 256 }, () => client.events()));

    await expect(client.events()).rejects.toThrow('More than 256 concurrent streams');
  });
});

describe('monitor', () => {
  test('sends the buffered records at or above its level, then new ones', async () => {
    const host = new FakeHost();
    for (let index = 1; index <= 600; index++) host.log('DEBUG', `test: ${index}`);
    await using rpc = await startServer({}, host);
    await using client = await Client.connect(rpc);
    const stream = await client.monitor('debug');

    host.log('TRACE', 'test: below');
    host.log('WARN', 'test: live\nof two lines\n');
    await client.stats();
    await stream.stop();
    const lines = await collect(stream);

    expect(lines).toHaveLength(513);
    // The log line about this connection counts toward the 512 buffered records.
    expect(lines[0]).toBe('2026/11/23 12:50:07 [DEBUG] test: 90');
    expect(lines[511]).toContain('[INFO] agent.ipc: Accepted client: 127.0.0.1:');
    expect(lines[512]).toBe('2026/11/23 12:50:07 [WARN] test: live\nof two lines');
  });

  test('exists once per connection, and can be started again after `stop`', async () => {
    await using rpc = await startServer();
    await using client = await Client.connect(rpc);
    const first = await client.monitor('ERR');

    await expect(client.monitor('err')).rejects.toThrow('Monitor already exists');
    await expect(client.monitor('')).rejects.toThrow(/^Unknown log level: $/);
    await first.stop();

    await client.monitor('WARN');
  });
});
