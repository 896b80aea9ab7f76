// @module-tag ci
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { encodeSuccess, eventResultsQuery, handlersQuery } from '@tserf/client/protocol';
import { onlyTserf } from '@tserf/core/internal';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { Access } from '../../src/auth/access.js';
import { TokenBudget } from '../../src/auth/budget.js';
import type { Action } from '../../src/auth/permissions.js';
import { scriptTokens } from '../../src/auth/script-tokens.js';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { defaultConfig } from '../../src/main/config/agent-config.js';
import { statusProtocol } from '../../src/status/protocol.js';
import { anyRequest } from '../plugins/inline-protocol.js';
import { eventually } from '../running.js';
import { type GuardedAgent, startGuarded } from './guarded-agent.js';

let guarded: GuardedAgent;
beforeAll(async () => {
  guarded = await startGuarded();
});
afterEach(() => guarded.reset());
afterAll(() => guarded.stop());

const lacks = (right: string) => `lacks the permission '${right}'`;
const status = anyRequest('power', 'status');
const order = anyRequest('power', 'order');
const targeted = { filterTags: onlyTserf };
const next = async <T>(records: AsyncIterable<T>): Promise<T> =>
  (await records[Symbol.asyncIterator]().next()).value;

test.each([
  [{}, false, ['all']],
  [{}, true, ['read']],
  [{ tokens: [{ name: 'ci', sha256: '', permissions: [] }] }, false, ['read']],
  [{ rpcAnonymous: 'all' as const }, true, ['all']],
  [{ rpcAnonymous: 'none' as const }, false, []],
  [{ rpcAnonymous: 'all' as const, rpcAuth: 'secret' }, false, []],
])(
  'with %j and a privileged plugin: %s, an anonymous client gets %j',
  (config, isPrivileged, permissions) => {
    const access = new Access({ ...defaultConfig, ...config });
    access.setPrivileged(isPrivileged);

    expect(access.anonymous.list).toEqual(permissions);
    expect(access.permissionsOf('')).toBeUndefined();
  },
);

describe('a client without a token', () => {
  test('reads the state', async () => {
    await using client = await guarded.connect();

    await Promise.all([client.stats(), client.handlers(), client.coordinate('a')]);
    expect(await client.membersFiltered({ name: 'a' })).toHaveLength(1);
    expect(
      await next(await client.query(handlersQuery, undefined, { filterTags: onlyTserf })),
    ).toMatchObject({ from: 'a' });
    expect(await client.call(status, {})).toBe('done');
  });

  test.each<[Action, (client: Client) => Promise<unknown>]>([
    ['keys', (client) => client.listKeys()],
    ['keys', (client) => client.installKey('x')],
    ['join', (client) => client.join(['127.0.0.1:1'])],
    ['leave', (client) => client.leave()],
    ['force-leave', (client) => client.forceLeave('b')],
    ['force-leave', (client) => client.call(statusProtocol.requests.removeMissing, {})],
    ['reload', (client) => client.reload()],
    ['tags', (client) => client.updateTags({})],
    ['tags:role', (client) => client.updateTags({ delete: ['role'] })],
    ['monitor', (client) => client.monitor()],
    ['monitor', (client) => client.events({ filter: 'member-join,user' })],
    ['respond', (client) => client.events({ filter: 'query' })],
    ['event:x', (client) => client.event('x')],
    ['event:x', (client) => client.query(eventResultsQuery, 'x')],
    ['query:load', (client) => client.query('load')],
    ['all', (client) => client.query('_serf_tserf_deploy')],
    ['plugin:exec', (client) => client.query('_serf_tserf_plugin/plugin/exec/poll', '{}')],
    ['all', (client) => client.query('_serf_tserf_plugin/member/uptime/check', '{}')],
    ['all', (client) => client.query('_serf_tserf_plugin/read/a/b', 'x'.repeat(5_000))],
    ['all', (client) => client.query('_serf_tserf_plugin/read/a/b', '{}', { relayFactor: 1 })],
    [
      'all',
      (client) => client.query('_serf_tserf_plugin/read/a/b', '{}', { filterTags: { a: '(' } }),
    ],
    ['all', (client) => client.query('_serf_ping', undefined, { relayFactor: 255 })],
    ['all', (client) => client.query('_serf_ping', undefined, { filterTags: { a: '(' } })],
    [
      'all',
      (client) => client.query('_serf_ping', undefined, { filterTags: { ...onlyTserf, a: '(' } }),
    ],
    ['all', (client) => client.temporaryToken({ permissions: ['all'] })],
    ['plugin:power', (client) => client.call(order, {})],
    ['plugin:power', (client) => client.call({ ...order, name: 'constructor' }, {})],
    ['plugin', (client) => client.call(order, {}, { bytes: new Uint8Array(16_000_000) })],
  ])('is denied a request that needs %s (%#)', async (right, attempt) => {
    await using client = await guarded.connect();

    await expect(attempt(client)).rejects.toThrow(lacks(right));
  });

  test('must give members enough time to respond to a query', async () => {
    await using client = await guarded.connect();
    using query = vi.spyOn(guarded.agent, 'query');

    await client.query(handlersQuery, undefined, { timeoutMs: 1 });

    expect(query.mock.lastCall?.[2].timeoutMs).toBe(1_000);
  });

  test('cannot block the agent with many patterns', async () => {
    await using client = await guarded.connect();
    const tags = Object.fromEntries(Array.from({ length: 500 }, (_, tag) => [tag, '.{1000}']));

    await expect(client.membersFiltered({ tags })).rejects.toThrow('more than 32 tags');
  });

  test('sees only membership events in an unfiltered stream', async () => {
    await using client = await guarded.connect();
    await using owner = await Client.connect({ address: guarded.socket });
    const events = await client.events();

    await owner.event('password', 'secret');
    await owner.query('password', 'secret');
    await owner.updateTags({ set: { step: 'last' } });

    for await (const event of events) {
      expect(event.type).toMatch(/^member-/);
      if ('members' in event && event.members[0]?.tags['step'] === 'last') break;
    }
  });

  test('is rate-limited in a flood of queries, while a client with a token is not', async () => {
    await using flooding = await guarded.connect();
    await using other = await guarded.connectWith('read');
    const beganMs = performance.now();
    let sent = 0;

    for (let count = 0; count < 250; count++)
      flooding.query('_serf_ping').then(
        () => sent++,
        () => {},
      );
    await eventually(() => sent >= 35);
    for (let count = 0; count < 20; count++) await other.query('_serf_ping');

    expect(sent).toBeLessThan(33 + (performance.now() - beganMs) / 100);
  });

  test('evicts only its own connections, even with temporary tokens that it creates', async () => {
    await using reader = await guarded.connectWith('read');
    await using first = await guarded.connect();
    const { token } = await first.temporaryToken();
    const flood: Client[] = [];

    while (flood.length < 520) flood.push(await guarded.connect(token));

    expect(await reader.members()).toHaveLength(1);
    await expect(first.members()).rejects.toThrow('client closed');
    await Promise.all(flood.map((client) => client.close()));
  });
});

describe('a token', () => {
  test('allows only the names in its permissions', async () => {
    await using client = await guarded.connectWith('event:deploy', 'event:app-*', 'tags:v');

    await client.event('deploy');
    await client.event('app-start');
    await client.query('_tserf_event:deploy', 'x', targeted);
    for (const name of ['deploy2', 'deploy:x', '*', 'app', ''])
      await expect(client.event(name)).rejects.toThrow(lacks(`event:${name}`));
    await expect(client.query('_tserf_event:deploy')).rejects.toThrow(lacks('all'));
    await expect(client.updateTags({ set: { v: '1', role: 'db' } })).rejects.toThrow('tags:role');
    await expect(client.members()).rejects.toThrow("token 'ci' lacks the permission 'read'");
  });

  test('has one limit for the queries and streams of all its connections', async () => {
    await using one = await guarded.connectWith('query:slow', 'respond:never');
    await using other = await guarded.connect((await one.temporaryToken()).token);
    const successes = async (open: (client: Client) => Promise<unknown>) => {
      const attempts = Array.from({ length: 300 }, (_, index) => open(index % 2 ? one : other));
      return (await Promise.allSettled(attempts)).filter(({ status }) => status === 'fulfilled')
        .length;
    };

    expect(await successes((client) => client.query('slow', '', { timeoutMs: 60_000 }))).toBe(256);
    expect(await successes((client) => client.events({ filter: 'query:never' }))).toBe(256);
  });

  test('is rate-limited even for requests that are refused', async () => {
    await using client = await guarded.connectWith('event:x');
    using turns = vi.spyOn(TokenBudget.prototype, 'local');

    await Promise.allSettled([client.members(), client.event('y')]);

    expect(turns.mock.calls.map(([holder]) => holder)).toEqual(["token 'ci'", "token 'ci'"]);
  });

  test('has one limit for its plugin requests, even after their clients disconnect', async () => {
    await using client = await guarded.connectWith('plugin:power');
    const { token } = await client.temporaryToken({ ttlMs: 600_000 });
    let finish = () => {};
    const slow = new Promise<Uint8Array>((resolve) => {
      finish = () => resolve(encodeSuccess('done'));
    });
    using requests = vi.spyOn(guarded.agent, 'answerRequest').mockReturnValue(slow);
    const others = await Promise.all(Array.from({ length: 64 }, () => guarded.connect(token)));
    for (const other of others) other.call(order, {}).catch(() => {});
    await vi.waitFor(() => expect(requests).toHaveBeenCalledTimes(64), { timeout: 30_000 });
    await Promise.all(others.map((other) => other.close()));

    await expect(client.call(order, {})).rejects.toThrow('More than 64 concurrent');
    finish();
    await client.call(order, {});
  });

  test('is charged for the time spent compiling query patterns', async () => {
    await using client = await guarded.connectWith('query:x');
    using turns = vi.spyOn(TokenBudget.prototype, 'local');

    await client.query('x', undefined, { filterTags: { role: '.{1000}' } });

    expect(turns.mock.settledResults).toMatchObject([{ value: { whenQueued: expect.anything() } }]);
  });

  test('cannot fill the log or memory with oversized requests', async () => {
    await using client = await guarded.connectWith('event:x');
    await using owner = await Client.connect({ address: guarded.socket });
    const warned = vi.fn();
    const { stop } = guarded.agent.logs.follow('WARN', warned);

    await Promise.allSettled(Array.from({ length: 300 }, () => client.event('x', 'x'.repeat(600))));
    stop();

    expect(warned.mock.calls.length).toBeLessThan(150);
    await expect(client.event('x', 'x'.repeat(70_000))).rejects.toThrow('client closed');
    await expect(owner.updateTags({ delete: Array(70_000).fill('x') })).rejects.toThrow(
      'client closed',
    );
  });

  test('for queries cannot send events or internal queries', async () => {
    await using client = await guarded.connectWith('query');

    await expect(client.query('_tserf_event:x', '', targeted)).rejects.toThrow(lacks('event:x'));
    await expect(client.query('_serf_tserf_deploy')).rejects.toThrow(lacks('all'));
  });

  test('that sees queries needs another permission to respond, and sees no internal queries', async () => {
    await using watcher = await guarded.connectWith('monitor');
    await using responder = await guarded.connectWith('respond:load');
    const seen = await watcher.events({ filter: 'query' });
    const asked = await responder.events({ filter: 'query:load' });

    await guarded.agent.query('_serf_tserf_deploy', Buffer.from('secret'), {});
    await guarded.agent.query('load', undefined, { timeoutMs: 50_000 });

    const one = await next(seen);
    const other = await next(asked);
    if (one.type !== 'query' || other.type !== 'query') throw new Error('expected queries');
    await expect(one.respond('forged')).rejects.toThrow(lacks('respond:load'));
    await other.respond('1');
  });

  test('that is removed by a reload loses its streams and the tokens that it created', async () => {
    await using client = await guarded.connectWith('monitor');
    const events = await client.events({ filter: 'user:never' });
    await using child = await guarded.connect((await client.temporaryToken()).token);

    await guarded.reset();

    await expect(next(events)).rejects.toThrow('client closed');
    await expect(child.monitor()).rejects.toThrow('client closed');
  });

  test('that is temporary expires and cannot renew itself', () => {
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    const access = new Access(defaultConfig);
    const { token, permissions } = access.issue(access.owner, ['event'], 1_000);
    expect(access.permissionsOf(token)?.list).toEqual(['event']);
    expect(() => access.issue(permissions, [], 1_000)).toThrow('cannot create other tokens');

    vi.advanceTimersByTime(1_000);
    vi.useRealTimers();

    expect([access.permissionsOf(token), permissions.list]).toEqual([undefined, []]);
  });
});

test.each([{ handlers: [handlerConfig({ script: 'true', on: '*' })] }, { operators: 'operators' }])(
  'with %o, clients without a token can only read, also across reloads',
  (settings) => {
    const access = new Access({ ...defaultConfig, ...settings });
    expect(access.anonymous.list).toEqual(['read']);

    access.configure(defaultConfig);
    expect(access.anonymous.list).toEqual(['all']);
    access.configure({ ...defaultConfig, ...settings });
    expect(access.anonymous.list).toEqual(['read']);
    access.configure({ ...defaultConfig, ...settings, rpcAnonymous: 'all' });
    expect(access.anonymous.list).toEqual(['all']);
  },
);

test('a script without permissions, and what it leaves running, has all until the agent is restricted', () => {
  const access = new Access({ ...defaultConfig, handlers: [handlerConfig({ script: 'true' })] });
  const script = { name: 'plain', permissions: undefined, isSerfForm: false };

  const { token, revoke } = scriptTokens(access)(script);
  revoke();

  expect(access.permissionsOf(token)?.allows('all')).toBe(true);
  access.setPrivileged(true);
  expect(access.permissionsOf(token)?.list).toEqual(['read']);
});

test("scripts get their entry's permissions while they run, and Serf-style scripts get all", async () => {
  const { agent, dir } = guarded;
  const names = ['serf', 'plain', 'tagging'];
  for (const name of names) writeFileSync(join(dir, name), '');
  const script = (name: string) =>
    `cd ${dir}; printf %s $SERF_RPC_AUTH > ${name}; while [ -e serf -a ! -e end ]; do sleep 0.05; done`;
  const permissions = () =>
    names.map((name) => agent.access.permissionsOf(readFileSync(join(dir, name), 'utf8'))?.list);
  await agent.reload({
    ...agent.config,
    eventHandlers: [`user:run=${script('serf')}`],
    handlers: [
      ...agent.config.handlers,
      handlerConfig({ on: 'user:run', script: script('plain') }),
      handlerConfig({ on: 'user:run', script: script('tagging'), permissions: ['tags'] }),
    ],
  });

  await agent.event('run', undefined, false);

  await expect.poll(permissions, { timeout: 30_000 }).toEqual([['all'], ['read'], ['tags']]);
  writeFileSync(join(dir, 'end'), '');
  await expect.poll(permissions, { timeout: 30_000 }).toEqual([['all'], undefined, undefined]);
});
