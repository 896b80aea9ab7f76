// @module-tag ci

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client, defineProtocol, type Protocol, type Reply, type TwoWayQuery } from '@tserf/client';
import { inputDigest } from '@tserf/client/protocol';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { TestKey } from '../../../signing/test/keys.js';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { poolsQuery } from '../../src/health/pools/protocol.js';
import { servicesQuery, warningsQuery } from '../../src/health/protocol.js';
import { startAgent } from '../../src/main/start-agent.js';
import { timelineQuery } from '../../src/node/timeline-protocol.js';

const soon = { timeout: 30_000 };

/**
 * Declares the protocol. This function's source is embedded in the plugin, which imports nothing so
 * that a thread can load it without a build.
 */
function declare(text: z.ZodString, any: z.ZodAny) {
  const signed = { action: 'backup', resource: (volume: string) => volume };
  return {
    plugin: 'store',
    traits: ['storage'],
    requests: {
      echo: { permission: 'plugin', input: text, output: text },
      status: { permission: 'read', input: text, output: text },
      askAll: { permission: 'plugin', input: text, output: any },
      wipe: { permission: 'plugin', input: text, output: text, signed },
    },
    queries: {
      who: { permission: 'read', input: text, output: text },
      chunk: { permission: 'member', input: any, output: any },
      act: { permission: 'plugin', input: text, output: any },
      note: { permission: 'member', input: text },
      backup: { permission: 'plugin', input: text, output: text, signed },
    },
  } as const;
}

const protocol = defineProtocol(declare(z.string(), z.any()));
const { requests, queries } = protocol;

const plugin = `
  const schema = (fits) => ({ '~standard': { validate: (value) => fits(value) ? { value } : { issues: [{ message: 'expected text' }] } } });
  const protocol = (${declare})(schema((value) => typeof value === 'string'), schema(() => true));
  for (const [kind, group] of [['request', 'requests'], ['query', 'queries']])
    for (const [name, call] of Object.entries(protocol[group])) Object.assign(call, { kind, name, plugin: 'store' });
  export default {
    name: 'store',
    protocol,
    setup({ self, ask, count, gauge, services, setTag, timeline }) {
      let release;
      const actions = {
        throw() { throw new Error('disk full'); },
        refuse() { throw Object.assign(new Error('not today'), { name: 'CallError', code: 'REFUSED' }); },
        hang: () => new Promise((resolve) => { release = resolve; }),
        async tag() { await setTag('k', 'v'); return self.tags; },
        down: () => services.report('db', { problem: 'no connection' }),
        up: () => services.report('db'),
        watch: () => services.watch('queue', () => { throw new Error('too long'); }, { everyMs: 20 }),
        warn: () => services.warn('disk', 'almost full'),
        unwatch: () => services.remove('queue'),
        measure() { gauge('free', 7, { disk: 'a' }); timeline({ title: 'Measured', details: { Free: '7' } }); },
      };
      return {
        requests: {
          echo(text, call) { call.attach(call.bytes); return text; },
          status() { release?.(); return 'fine'; },
          async askAll(text) {
            const replies = {};
            for await (const reply of ask(protocol.queries.who, text)) replies[reply.from] = reply.output ?? reply.code;
            return replies;
          },
          wipe: (volume, { signer }) => signer + ' wiped ' + volume,
        },
        queries: {
          who: (text, { from }) => text + ' ' + from + ', this is ' + self.name,
          chunk: (size, call) => call.attach(new Uint8Array(size).fill(10), { transfer: true }),
          act: (name) => actions[name](),
          note: (text) => count(text),
          backup: (volume, { signer }) => signer + ' saved ' + volume,
        },
      };
    },
  };`;

const dir = mkdtempSync(join(tmpdir(), 'tserf-calls-'));
const ada = TestKey.make(dir, 'ada');
const start = (node: string, entries: object[]) =>
  startAgent({
    node,
    bind: { host: '127.0.0.1', port: 0 },
    rpcAddr: '127.0.0.1:0',
    dataDir: dir,
    operators: join(dir, 'operators'),
    trustDomain: 'test',
    handlers: entries.map((entry) => handlerConfig({ use: './store.mjs', ...entry }, dir)),
  });
const agents = new Map<string, Awaited<ReturnType<typeof start>>>();
const agentOf = (node: string) => agents.get(node) ?? expect.unreachable();
const connect = (node: string, authKey = '') =>
  Client.connect({ address: `127.0.0.1:${agentOf(node).rpcAddress.port}`, authKey });
/** A client of the agent that doesn't have the plugin. */
let client: Client;

beforeAll(async () => {
  writeFileSync(join(dir, 'store.mjs'), plugin);
  writeFileSync(
    join(dir, 'operators'),
    `ada namespaces="backup.db@tserf,backup@tserf" ${ada.line}`,
  );
  const entries = { bare: [], main: [{}], thread: [{ thread: true }] };
  for (const [node, handlers] of Object.entries(entries))
    agents.set(node, await start(node, handlers));
  // Wait for `setup` before joining. Member events that arrive during `setup` are counted, which
  // would skew the counter tests.
  for (const node of ['main', 'thread'])
    await vi.waitFor(() => expect(agentOf(node).handlers()[0]?.state).toBe('idle'), soon);
  for (const node of ['main', 'thread'])
    await agentOf(node).join([`127.0.0.1:${agentOf('bare').bindAddress.port}`]);
  for (const agent of agents.values())
    await vi.waitFor(() => expect(agent.members()).toHaveLength(3), soon);
  client = await connect('bare');
});
afterAll(async () => {
  await client.close();
  await Promise.all([...agents.values()].map((agent) => agent.shutdown()));
  rmSync(dir, { recursive: true });
});

async function only<Output>(replies: AsyncIterable<Reply<Output>>) {
  const all = [];
  for await (const reply of replies) all.push(reply);
  expect(all).toHaveLength(1);
  return all[0] as Reply<Output>;
}

const signedFor = (call: Protocol['queries' | 'requests'][string], volume: string, fields = {}) =>
  ada.sign({
    action: 'backup',
    resource: volume,
    inputSha256: inputDigest(call, volume),
    ...fields,
  });

describe.each(['main', 'thread'])('a plugin on node %s', (node) => {
  const there = { nodes: [node], timeoutMs: 30_000 };
  const act = (name: string) => only(client.ask(queries.act, name, there));
  const record = () => agentOf(node).handlers()[0];

  test('answers a request with 16 MiB of attached bytes in each direction', async () => {
    await using own = await connect(node);
    const bytes = new Uint8Array(16 * 1_024 * 1_024).fill(7);
    const onBytes = vi.fn();

    expect(await own.call(requests.echo, 'hi', { bytes, onBytes })).toBe('hi');
    expect(Buffer.compare(onBytes.mock.lastCall?.[0], bytes)).toBe(0);
  });

  test('answers a query that another agent forwards, without counting it as a run', async () => {
    const succeeded = record()?.succeeded;
    expect(await only(client.ask(queries.who, 'hello', there))).toMatchObject({
      output: `hello bare, this is ${node}`,
    });
    expect(record()).toMatchObject({ succeeded, plugin: 'store', traits: ['storage'] });
  });

  test('queries all members, and gets an immediate reply from those without the plugin', async () => {
    await using own = await connect(node);

    expect(await own.call(requests.askAll, 'hi')).toEqual({
      bare: 'NO_PLUGIN',
      main: `hi ${node}, this is main`,
      thread: `hi ${node}, this is thread`,
    });
  });

  test('replies with a megabyte, and says so when a reply is too large', async () => {
    const reply = await only(client.ask(queries.chunk, 1_000_000, there));
    expect(reply.status === 'ok' && Buffer.alloc(1_000_000, 10).equals(reply.bytes)).toBe(true);

    expect(await only(client.ask(queries.chunk, 2_000_000, there))).toMatchObject({
      code: 'FAILED',
      message: expect.stringContaining('exceeds limit'),
    });
  });

  test('gets a one-way query', async () => {
    await client.tell(queries.note, 'noted', there);
    await vi.waitFor(() => expect(record()?.counters).toEqual({ noted: 1 }), soon);
  });

  test("counts its own failures, but not the sender's errors", async () => {
    expect(await act(7 as never)).toMatchObject({
      code: 'INVALID_INPUT',
      message: 'invalid input: expected text',
    });
    expect(await act('refuse')).toMatchObject({ code: 'REFUSED', message: 'not today' });
    expect(record()).toMatchObject({ failed: 0 });

    expect(await act('throw')).toMatchObject({ code: 'FAILED', message: 'disk full' });
    expect(record()).toMatchObject({ failed: 1, lastError: 'disk full' });
  });

  test('does not answer a query that claims a lower permission', async () => {
    const forged = { ...queries.act, permission: 'read' } as const;
    expect(await only(client.ask(forged, 'throw', there))).toMatchObject({ code: 'INCOMPATIBLE' });
  });

  test('says so if it lacks a call or its protocol version', async () => {
    await using own = await connect(node);
    const lacks = (what: string) => ({
      code: 'INCOMPATIBLE',
      message: expect.stringMatching(`^${node} runs tserf \\S+, and does not support ${what}`),
    });

    expect(await only(client.ask({ ...queries.who, version: 2 }, 'hi', there))).toMatchObject(
      lacks("protocol version 2 of the query 'who' of 'store', only version 1"),
    );
    await expect(own.call({ ...requests.echo, version: 2 }, 'hi')).rejects.toMatchObject(
      lacks('protocol version 2'),
    );
    expect(await only(client.ask({ ...queries.who, name: 'why' }, 'hi', there))).toMatchObject(
      lacks("the query 'why'"),
    );
    await expect(own.call({ ...requests.echo, plugin: 'tserf' }, 'hi')).rejects.toMatchObject(
      lacks("the request 'echo' of 'tserf'"),
    );
  });

  test('limits the input size for read-only clients', async () => {
    expect(await only(client.ask(queries.who, 'x'.repeat(5_000), there))).toMatchObject({
      code: 'INVALID_INPUT',
    });
  });

  test('enforces the declared permission of a request', async () => {
    const { token } = await (await connect(node)).temporaryToken({ permissions: ['read'] });
    await using reader = await connect(node, token);

    expect(await reader.call(requests.status, '')).toBe('fine');
    await expect(reader.call(requests.echo, '')).rejects.toThrow("'plugin:store'");
    await expect(reader.call({ ...requests.echo, permission: 'read' }, '')).rejects.toThrow(
      "'plugin:store'",
    );
    expect(await only(reader.ask(queries.who, 'hi', there))).toMatchObject({ status: 'ok' });
    await expect(only(reader.ask(queries.act, 'up', there))).rejects.toThrow("'plugin:store'");
  });

  test('answers other calls while one is slow', async () => {
    await using own = await connect(node);
    let isDone = false;
    const slow = act('hang').then(() => {
      isDone = true;
    });

    expect(await only(client.ask(queries.who, 'hi', there))).toMatchObject({ status: 'ok' });
    expect(isDone).toBe(false);
    await vi.waitFor(async () => {
      await own.call(requests.status, '');
      expect(isDone).toBe(true);
    }, soon);
    await slow;
  });

  test('sees its new tags in a destructured `self`', async () => {
    expect(await act('tag')).toMatchObject({ output: { k: 'v' } });
  });

  test('runs a signed query once, and writes it to the audit log', async () => {
    const signedCommand = signedFor(queries.backup, 'db');
    const send = () => only(client.ask(queries.backup, 'db', { ...there, signedCommand }));

    expect(await send()).toMatchObject({ output: 'ada saved db' });
    expect(await send()).toMatchObject({ code: 'REFUSED' });
    const audit = readFileSync(join(dir, node, 'audit.jsonl'), 'utf8')
      .trim()
      .split('\n');
    expect(audit.map((line) => JSON.parse(line).result)).toEqual([
      'accepted',
      'succeeded',
      'refused',
    ]);
  });

  test.each([
    ['no signature', 'db', () => ({}), 'not signed'],
    [
      'a key without the role',
      'mail',
      () => ({ signedCommand: signedFor(queries.backup, 'mail') }),
      'does not have the role',
    ],
    [
      'the signature for another resource',
      'mail',
      () => ({ signedCommand: signedFor(queries.backup, 'db') }),
      'a different action or resource',
    ],
    [
      'the signature for another call',
      'db',
      () => ({ signedCommand: signedFor(requests.wipe, 'db') }),
      'does not match the signature',
    ],
    [
      'added bytes',
      'db',
      () => ({ signedCommand: signedFor(queries.backup, 'db'), bytes: Buffer.of(1) }),
      'does not match the signature',
    ],
    [
      'other targets',
      'db',
      () => ({ signedCommand: signedFor(queries.backup, 'db', { to: { name: 'x' } }) }),
      'not for this node',
    ],
  ])('refuses a signed query with %s', async (_, volume, attach, reason) => {
    expect(await only(client.ask(queries.backup, volume, { ...there, ...attach() }))).toMatchObject(
      { code: 'REFUSED', message: expect.stringContaining(reason) },
    );
  });

  test('does not let an empty resource select the role without a resource', async () => {
    const fields = { action: 'backup', resource: '', inputSha256: inputDigest(queries.backup, '') };
    const signedCommand = ada.sign(fields, 'backup@tserf');

    expect(await only(client.ask(queries.backup, '', { ...there, signedCommand }))).toMatchObject({
      code: 'INVALID_INPUT',
      message: "invalid input: missing resource for the action 'backup'",
    });
  });

  test('refuses a request that was signed for another handler of the plugin', async () => {
    await using own = await connect(node);
    const inputSha256 = inputDigest({ ...requests.wipe, handler: 'scratch' }, 'db');
    const signedCommand = signedFor(requests.wipe, 'db', { inputSha256 });

    await expect(own.call(requests.wipe, 'db', { signedCommand })).rejects.toThrow('the handler');
  });

  test('runs a signed request only with its signature', async () => {
    await using own = await connect(node);
    const signedCommand = signedFor(requests.wipe, 'db');

    await expect(own.call(requests.wipe, 'db')).rejects.toMatchObject({ code: 'REFUSED' });
    expect(await own.call(requests.wipe, 'db', { signedCommand })).toBe('ada wiped db');
  });

  test('reports and watches services, which the agent publishes', async () => {
    const services = () => only(client.ask(servicesQuery, {}, there));
    await act('down');
    await act('watch');

    await vi.waitFor(() => expect(agentOf(node).local.tags['down']).toMatch(/^db/), soon);
    const down = [
      { name: 'db', state: 'down', reason: 'no connection', day: 0 },
      { name: 'queue', state: 'down', reason: 'too long' },
    ];
    await vi.waitFor(async () => expect(await services()).toMatchObject({ output: down }), soon);
    await act('up');
    await act('unwatch');
    expect(await services()).toMatchObject({ output: [{ name: 'db', state: 'up' }] });
  });

  test('raises a warning that other nodes can read', async () => {
    await act('warn');

    const warnings = () => only(agentOf('bare').ask(warningsQuery, {}, there));
    const output = [{ name: 'disk', message: 'almost full' }];
    await vi.waitFor(async () => expect(await warnings()).toMatchObject({ output }), soon);
  });

  test('adds gauges to its record, and entries to a timeline that other nodes can fetch', async () => {
    await act('measure');

    const entry = { title: 'Measured', handler: 'store', nodes: [node], details: { Free: '7' } };
    expect(await only(agentOf('bare').ask(timelineQuery, {}, there))).toMatchObject({
      output: [entry],
    });
    expect(record()?.gauges).toEqual([{ name: 'free', value: 7, labels: { disk: 'a' } }]);
  });
});

test('a request for a missing handler names the plugins that the node has', async () => {
  await using own = await connect('main');

  await expect(own.call(requests.echo, '', { handler: 'other' })).rejects.toMatchObject({
    code: 'NO_PLUGIN',
    message: expect.stringContaining(
      "no handler 'other' with the plugin 'store' on node 'main' (configured plugins: 'store')",
    ),
  });
});

test('a request that matches several handlers must name one', async () => {
  agents.set('twice', await start('twice', [{ name: 'live' }, { name: 'staging' }]));
  await using own = await connect('twice');

  await expect(own.call(requests.echo, 'hi')).rejects.toMatchObject({
    code: 'NO_PLUGIN',
    message:
      "several handlers on node 'twice' use the plugin 'store': specify one of 'live', 'staging'",
  });
  expect(await own.call(requests.echo, 'hi', { handler: 'staging' })).toBe('hi');
});

test('only requests for plugins may be larger than 1 MiB', async () => {
  await using one = await connect('main');
  await using other = await connect('main');

  await expect(one.event('x', new Uint8Array(1_100_000))).rejects.toThrow();
  await expect(
    other.call(requests.echo, '', { bytes: new Uint8Array(18 * 1_024 * 1_024) }),
  ).rejects.toThrow();
});

test("a field that only the sender's version knows is refused, unless agents exchange it", async () => {
  const input = z.object({ service: z.string().optional(), isVerbose: z.boolean() });
  const options = { nodes: ['main'] };
  const ask = (query: TwoWayQuery, sent: object) => only(client.ask(query, sent as never, options));

  expect(await ask({ ...servicesQuery, input }, { isVerbose: true })).toMatchObject({
    code: 'INCOMPATIBLE',
    message: expect.stringContaining("does not support 'isVerbose' in the query 'services'"),
  });
  expect(await ask(servicesQuery, { isVerbose: true })).toMatchObject({ status: 'ok' });
  expect(await ask({ ...poolsQuery, input }, { service: 'db', isVerbose: true })).toMatchObject({
    status: 'ok',
  });
});
