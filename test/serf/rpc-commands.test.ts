// @module-tag ci
// @module-tag needs/serf
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Stats } from '@tserf/client';
import { afterEach, describe, test } from 'vitest';
import { serfUnderTest } from '../harness/agents.ts';
import { killAll } from '../harness/processes.ts';
import { client, expectSameReplies, type Session, type Setting } from './same-replies.ts';
import { WireClient } from './wire-client.ts';

/* Each test sends the same requests to a tserf and a Serf agent, and expects the same replies. */

const serf = serfUnderTest();
const same = (setting: Setting, session: Session) => expectSameReplies(serf, setting, session);
const bytes = (text: string) => Buffer.from(text);

afterEach(killAll);

describe('connections', () => {
  test('valid, repeated, unsupported and missing handshakes', () =>
    same({}, async (agent) => {
      const first = await WireClient.connect(agent.rpc);
      const other = await WireClient.connect(agent.rpc);
      return [
        await first.ask('handshake', 1, { Version: 2 }, 1),
        await first.ask('handshake', 2, {}, 1),
        await first.ask('handshake', 3, { Version: null }, 1),
        await first.ask('handshake', 4, { version: 1 }, 1),
        await first.ask('handshake', 5, { Version: 1 }, 1),
        await first.ask('handshake', 6, { Version: 1 }, 1),
        await first.ask('handshake', 7, { Version: 3 }, 1),
        await first.ask('auth', 8, { AuthKey: '' }, 1),
        await first.ask('auth', 9, { AuthKey: 'some' }, 1),
        await first.ask('stop', 10, {}, 1),
        await other.ask('members', 7, undefined, 2),
      ];
    }));

  test('missing, wrong and correct tokens', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'tserf-auth-'));
    const file = join(dir, 'agent.json');
    await writeFile(file, JSON.stringify({ rpc_auth: 's3cret' }));
    await same({ flags: [`-config-file=${file}`] }, async (agent) => {
      const first = await client(agent);
      const other = await client(agent);
      return [
        await first.ask('members', 1, undefined, 1),
        await first.ask('nope', 2, undefined, 1),
        await first.ask('auth', 3, { AuthKey: 'wrong' }, 1),
        await first.ask('auth', 4, { AuthKey: 's3cret' }, 1),
        await first.ask('auth', 5, { AuthKey: 'wrong' }, 1),
        await first.ask('stop', 6, {}, 1),
        await other.ask('auth', 1, {}, 1),
        await other.ask('list-keys', 2, undefined, 1),
      ];
    });
    await rm(dir, { recursive: true });
  });

  test('a reply has the sequence number of its request', () =>
    same({}, async (agent) => {
      const one = await client(agent);
      const numbers = [
        0,
        127,
        128,
        255,
        256,
        65_536,
        2n ** 32n,
        2n ** 53n,
        2n ** 63n + 5n,
        2n ** 64n - 1n,
      ];
      const received = [];
      for (const number of numbers) received.push(await one.ask('stop', number, {}, 1));
      return received;
    }));

  test('an unknown command', () =>
    same({}, async (agent) => (await client(agent)).ask('nope', 5, undefined, 2)));
});

describe('members', () => {
  test('list all members, or filter them by tag, status and name', () =>
    same({ tags: { role: 'web' } }, async (agent) => {
      const one = await client(agent);
      const filters = [
        {},
        { Tags: null, Status: '', Name: '' },
        { Tags: { role: 'w.*' }, Status: 'alive', Name: 'alpha' },
        { Tags: { role: '' }, Status: '', Name: '' },
        { Tags: { nosuch: '' }, Status: '', Name: '' },
        { Tags: { role: 'web', nosuch: 'x' }, Status: '', Name: '' },
        { Tags: {}, Status: 'failed', Name: '' },
        { Tags: {}, Status: '*', Name: 'x|pha' },
        { Tags: {}, Status: '(?i)ALIVE', Name: '[[:alpha:]]+' },
      ];
      const received = [await one.ask('members', 1, undefined, 2)];
      for (const filter of filters) received.push(await one.ask('members-filtered', 2, filter, 2));
      return received;
    }));

  test('join without addresses, and with unreachable or invalid ones', () =>
    same({}, async (agent) => {
      const one = await client(agent);
      const received = [];
      for (const addresses of [
        [],
        ['127.0.0.1:1'],
        ['127.0.0.1:1', '127.0.0.1:2'],
        ['127.0.0.1:99999'],
        ['/127.0.0.1:1'],
        ['127.0.0.1:1', agent.gossip],
      ]) {
        received.push(await one.ask('join', 1, { Existing: addresses, Replay: false }, 2));
      }
      return received;
    }));

  test('force-leave an unknown node, and the agent itself', () =>
    same({}, async (agent) => {
      const one = await client(agent);
      return [
        await one.ask('force-leave', 1, { Node: 'gone', Prune: false }, 1),
        await one.ask('force-leave', 2, { Node: 'gone', Prune: true }, 1),
        await one.ask('force-leave', 3, {}, 1),
        await one.ask('force-leave', 4, { Node: 'alpha' }, 1),
        await one.ask('members', 5, undefined, 2),
      ];
    }));

  test('set and delete tags, up to the size limit', () =>
    same({ tags: { role: 'web', old: 'x' } }, async (agent) => {
      const one = await client(agent);
      const received = [];
      for (const change of [
        { Tags: { role: 'db', zone: '1' }, DeleteTags: ['old', 'absent'] },
        { Tags: { zone: '2' }, DeleteTags: ['zone'] },
        { Tags: null, DeleteTags: ['zone'] },
        {},
        { Tags: { long: 'x'.repeat(600) }, DeleteTags: ['role'] },
      ]) {
        received.push(
          await one.ask('tags', 1, change, 1),
          await one.ask('members', 2, undefined, 2),
        );
      }
      return received;
    }));

  test('leave gets a reply, then the agent closes all connections', () =>
    same({}, async (agent) => {
      const one = await client(agent);
      const other = await client(agent);
      const received = [await one.ask('leave', 9, undefined, 2), await other.take(1)];
      return [...received, await agent.process.exited];
    }));
});

test('user events with and without a payload, up to the size limit', () =>
  same({}, async (agent) => {
    const one = await client(agent);
    const received = [];
    for (const event of [
      { Name: 'deploy', Payload: bytes('abc'), Coalesce: true },
      { Name: 'deploy', Payload: null, Coalesce: false },
      { Name: 'deploy', Payload: new Uint8Array(0) },
      { Name: 'text', Payload: 'as text' },
      {},
      { Name: 'deploy', Payload: new Uint8Array(476) },
      { Name: 'deploy', Payload: new Uint8Array(477) },
      { Name: 'deploy', Payload: new Uint8Array(507) },
      { Name: 'x'.repeat(600), Payload: null },
    ]) {
      received.push(await one.ask('event', 1, event, 1));
    }
    return received;
  }));

test('coordinates of the agent itself and of an unknown node', () =>
  same({}, async (agent) => {
    const one = await client(agent);
    return [
      await one.ask('get-coordinate', 1, { Node: 'alpha' }, 2),
      await one.ask('get-coordinate', 2, { Node: 'zz' }, 2),
      await one.ask('get-coordinate', 3, {}, 2),
    ];
  }));

test('stats have the same sections and keys', () =>
  same({ tags: { role: 'web' } }, async (agent) => {
    const [header, body] = await (await client(agent)).ask('stats', 1, undefined, 2);
    const { agent: own, runtime, serf: counters, ...rest } = body as Stats;
    const known = (key: string) =>
      /^(members|failed|left|.*_(score|time|queue|resets)|encrypted)$/.test(key);
    const shared = Object.entries(counters ?? {}).filter(([key]) => known(key));
    return [
      header,
      rest,
      own?.['name'],
      Object.keys(runtime ?? {}).sort(),
      Object.fromEntries(shared),
    ];
  }));
