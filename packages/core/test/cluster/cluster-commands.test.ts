import { expect, test, vi } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.js';
import { KeysError } from '../../src/cluster/cluster-error.js';
import { QueryResponse } from '../../src/cluster/cluster-events.js';
import type { EngineResult } from '../../src/engine/protocol.js';
import { asked, bytes, deployed, eventNotice, hosts, turn, useFakeEngines } from './fake-engine.js';
import { logInto } from './log-lines.js';
import { start } from './started-handle.js';

vi.mock(
  '../../src/engine/thread/host.js',
  async () => (await import('./fake-engine.js')).fakeHosts,
);
useFakeEngines();

test('user events and queries reach typed and catch-all listeners', async () => {
  const { cluster, host } = await start();
  await turn();
  const received: string[] = [];
  cluster
    .on('user', ({ name, payload }) =>
      received.push(`${name} ${new TextDecoder().decode(payload)}`),
    )
    .on('query', ({ name, from, deadline }) => received.push(`${name} of ${from} by ${deadline}`))
    .on('event', ({ type }) => received.push(type));

  host.notify(eventNotice(deployed), eventNotice(asked('load')));

  expect(received).toEqual(['deploy v1', 'user', 'load of a by 1700000000000', 'query']);
});

test('event payloads are copied, strings are sent as UTF-8 and objects as JSON, and coalescing is off by default', async () => {
  const { cluster, host } = await start();
  const payload = Uint8Array.of(0, 255, 10);

  await cluster.event('deploy', 'v1 ü');
  const sending = cluster.event('deploy', payload, { coalesce: true });
  payload.fill(7);
  await sending;
  await cluster.event('none');
  await cluster.event('empty', '');
  await cluster.event('json', { requests: 100 });

  const event = { type: 'userEvent', name: 'deploy' };
  expect(host.sent.slice(2)).toMatchObject([
    { ...event, payload: bytes('v1 ü'), coalesce: false },
    { ...event, payload: Uint8Array.of(0, 255, 10), coalesce: true },
    { type: 'userEvent', name: 'none', payload: undefined, coalesce: false },
    { type: 'userEvent', name: 'empty', payload: new Uint8Array(), coalesce: false },
    { type: 'userEvent', name: 'json', payload: bytes('{"requests":100}'), coalesce: false },
  ]);
});

test('a query gets default options, and every reader sees its responses', async () => {
  const { cluster, host } = await start();
  host.answers = false;

  const asking = cluster.query('load', '15m', { filterTags: { role: 'web' }, requestAck: true });
  const { request } = host.last;
  expect(host.last).toEqual({
    type: 'query',
    request,
    query: {
      name: 'load',
      payload: bytes('15m'),
      filterNodes: [],
      filterTags: { role: 'web' },
      requestAck: true,
      relayFactor: 0,
      timeoutMs: 0,
      isDirect: false,
      endEarly: true,
    },
  });
  host.notify({ type: 'queryStarted', request, deadline: 1_700_000_000_000 });
  host.done(request, { type: 'ok' });
  const query = await asking;
  host.notify(
    { type: 'queryAck', request, from: 'a' },
    { type: 'queryResponse', request, from: 'a', payload: bytes('0.5') },
    { type: 'queryDone', request, acks: 1, responses: 1, early: true },
    { type: 'queryAck', request, from: 'late' },
  );

  expect(query.deadline).toBe(1_700_000_000_000);
  expect(await query.finished).toEqual({
    acks: ['a'],
    responses: [new QueryResponse({ from: 'a', payload: '0.5' })],
    early: true,
    dropped: 0,
  });
});

test("a refused query rejects with Serf's message", async () => {
  const { cluster, host } = await start();
  host.answers = false;

  const asking = cluster.query('large', new Uint8Array(2_000));
  host.done(host.last.request, { type: 'error', message: 'query exceeds limit of 1024 bytes' });

  await expect(asking).rejects.toMatchObject({
    code: 'REFUSED',
    message: 'query exceeds limit of 1024 bytes',
  });
});

// Untyped callers can pass invalid arguments. Without validation, those would be reported as an
// engine crash.
test.each<[string, (cluster: Cluster) => Promise<unknown>]>([
  ['name must be a string, got number', (cluster) => cluster.event(wrong(5))],
  ['name must be a string, got undefined', (cluster) => cluster.query(wrong(undefined))],
  [
    'payload must be a string, bytes or JSON data, got Map',
    (cluster) => cluster.event('x', new Map()),
  ],
  ['key must be a string or bytes, got undefined', (cluster) => cluster.useKey(wrong(undefined))],
  ['node must be a string, got null', (cluster) => cluster.forceLeave(wrong(null))],
  ['set.a must be a string, got number', (cluster) => cluster.updateTags(wrong({ set: { a: 1 } }))],
  ['addresses must be an array, got string', (cluster) => cluster.join(wrong('10.0.0.5'))],
  [
    'filterNodes[0] must be a string, got number',
    (cluster) => cluster.query('x', '', { filterNodes: wrong([5]) }),
  ],
  [
    'relayFactor must be a whole number from 0 to 255, got 256',
    (cluster) => cluster.query('x', '', { relayFactor: 256 }),
  ],
  [
    'timeoutMs must be a number, got NaN',
    (cluster) => cluster.query('x', '', { timeoutMs: Number.NaN }),
  ],
  [
    "unknown option 'timeout', did you mean 'timeoutMs'?",
    (cluster) => cluster.query('x', '', wrong({ timeout: 5 })),
  ],
])('an invalid argument is rejected before it reaches the engine: %s', async (message, call) => {
  const { cluster, host } = await start();
  host.sent.length = 0;

  await expect(call(cluster)).rejects.toMatchObject({ code: 'BAD_OPTION', message });
  expect(host.sent).toEqual([]);
});

/** Casts a value so that it can be passed with the wrong type, as an untyped caller might. */
function wrong(value: unknown): never {
  return value as never;
}

test('a query timeout is clamped to what the protocol can express', async () => {
  const { cluster, host } = await start();

  await cluster.query('x', '', { timeoutMs: Number.POSITIVE_INFINITY });

  expect(host.last).toMatchObject({ query: { timeoutMs: 9_007_199_254 } });
});

test('a running query rejects when the node stops; its iterators end, or throw if the engine crashed', async () => {
  const { cluster, host } = await start();
  const query = await cluster.query('load');
  const reading = (async () => {
    for await (const _ of query) throw new Error('unexpected response');
  })();

  await cluster.shutdown();

  await expect(query.finished).rejects.toMatchObject({ code: 'SHUT_DOWN' });
  await reading;
  await expect(cluster.query('load')).rejects.toMatchObject({ code: 'SHUT_DOWN' });

  hosts.length = 0;
  const second = await start();
  const failed = await second.cluster.query('load');
  const failing = (async () => {
    for await (const _ of failed) throw new Error('unexpected response');
  })();
  second.host.notify({ type: 'died', message: 'boom', stack: undefined });
  await expect(failing).rejects.toMatchObject({ code: 'ENGINE_DIED' });
  await expect(failed.finished).rejects.toMatchObject({ code: 'ENGINE_DIED' });
  expect(host.stopped).toBe(true);
});

test('a responder answers queries with its name, and returning undefined sends no response', async () => {
  const { cluster, host } = await start();
  await turn();
  cluster.onQuery('load', async ({ payload }) => `load${new TextDecoder().decode(payload)}`);
  cluster.onQuery('silent', () => undefined);
  host.sent.length = 0;

  host.notify(
    eventNotice(asked('load', 9)),
    eventNotice(asked('silent', 10)),
    eventNotice(asked('other', 11)),
  );
  await turn();

  expect(host.sent).toMatchObject([{ type: 'respond', query: 9, payload: bytes('load?') }]);
  expect(() => cluster.onQuery('load', () => '2')).toThrow(/'load' already has a responder/);
  cluster.offQuery('load');
  host.notify(eventNotice(asked('load', 12)));
  await turn();
  expect(host.sent).toHaveLength(1);
});

test('a reserved tserf query only reaches its responder', async () => {
  const { cluster, host } = await start();
  await turn();
  const events: string[] = [];
  cluster.on('event', ({ type }) => events.push(type));
  cluster.onQuery('_serf_tserf_state', () => 'fine');

  host.notify(eventNotice(asked('_serf_tserf_state', 9)), eventNotice(asked('load', 10)));
  await turn();

  expect(host.last).toMatchObject({ type: 'respond', query: 9, payload: bytes('fine') });
  expect(events).toEqual(['query']);
});

test('responder errors and rejected responses are logged', async () => {
  const lines: string[] = [];
  const { cluster, host } = await start({ logger: logInto(lines) });
  await turn();
  cluster.onQuery('bro\nken', () => {
    throw new Error('no');
  });
  cluster.onQuery('large', () => new Uint8Array(5));
  host.answers = false;

  host.notify(eventNotice(asked('bro\nken')), eventNotice(asked('large')));
  await turn();
  const message = 'response exceeds limit of 1048576 bytes';
  host.done(host.last.request, { type: 'error', message });
  await turn();

  expect(lines).toEqual([
    "error cluster: the responder for 'bro\\nken' threw: Error: no",
    `warn cluster: Failed to respond to query 'large': ${message}`,
  ]);
});

test('calls to a hanging responder are limited, skipped queries are counted, and other responders keep working', async () => {
  const lines: string[] = [];
  const { cluster, host } = await start({ logger: logInto(lines) });
  await turn();
  cluster.onQuery('hang', () => new Promise(() => undefined));
  cluster.onQuery('load', () => 'low');

  for (let index = 0; index < 1_100; index += 1) host.notify(eventNotice(asked('hang', index)));
  host.answers = false;
  const stats = cluster.stats();
  host.done(host.last.request, { type: 'stats', stats: {} });

  expect(await stats).toMatchObject({ unanswered_queries: '76' });
  expect(lines).toEqual([
    expect.stringMatching(
      /^warn cluster: the responder for 'hang' is already handling 1024 queries/,
    ),
  ]);

  host.notify(eventNotice(asked('load', 2_000)));
  await turn();
  expect(host.last).toMatchObject({ type: 'respond', query: 2_000 });
});

test('a listener can answer a query', async () => {
  const { cluster, host } = await start();
  cluster.on('query', (query) => query.respond('yes'));

  host.notify(eventNotice(asked('load', 9)));
  await turn();

  expect(host.last).toMatchObject({ type: 'respond', query: 9, payload: bytes('yes') });
});

test('keys can be bytes or base64, and an operation rejects if it failed on some members', async () => {
  const { cluster, host } = await start();
  host.answers = false;
  const report = (numResponses: number, errors: Record<string, string> = {}): EngineResult => ({
    type: 'keys',
    report: {
      numNodes: 3,
      numResponses,
      numErrors: Object.keys(errors).length,
      messages: new Map(Object.entries(errors)),
      keys: new Map(),
      primaryKeys: new Map(),
    },
  });
  const key = new Uint8Array(16).fill(1);

  const installing = cluster.installKey('AQEBAQEBAQEBAQEBAQEBAQ==');
  expect(host.last).toMatchObject({ type: 'keys', operation: 'install', key });
  host.done(host.last.request, report(3));
  expect(await installing).toMatchObject({ numNodes: 3, numErrors: 0 });

  const using = cluster.useKey(key);
  expect(host.last).toMatchObject({ operation: 'use', key });
  host.done(host.last.request, report(2));
  await expect(using).rejects.toMatchObject({
    code: 'KEYS_FAILED',
    message: '2/3 nodes reported success',
    report: { numResponses: 2 },
  });

  const removing = cluster.removeKey(key);
  host.done(host.last.request, report(3, { b: 'removing the primary key is not allowed' }));
  const failure = await removing.catch((error: unknown) => error);
  expect(failure).toBeInstanceOf(KeysError);
  expect(failure).toMatchObject({
    message: '1/3 nodes reported failure\n\t* b: removing the primary key is not allowed',
  });

  const listing = cluster.listKeys();
  expect(host.last).toMatchObject({ operation: 'list', key: undefined });
  host.done(host.last.request, report(3));
  await listing;
  await expect(cluster.installKey('bad!')).rejects.toMatchObject({
    code: 'BAD_KEY',
    message: 'illegal base64 data at input byte 3',
  });
});
