// @module-tag ci
// @module-tag needs/serf
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { afterEach, describe, expect, test } from 'vitest';
import { Agent, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { killAll } from '../harness/processes.ts';
import { client, expectSameReplies, type Session, type Setting } from './same-replies.ts';
import type { Received, WireClient } from './wire-client.ts';

/*
 * Most tests send the same requests to a tserf and a Serf agent, and expect the same replies and
 * records.
 */

const serf = serfUnderTest();
const same = (setting: Setting, session: Session) => expectSameReplies(serf, setting, session);
const bytes = (text: string) => Buffer.from(text);

/** Sorts the records, because nodes respond in any order. */
const sorted = (received: readonly Received[]) =>
  received.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));

/**
 * Serf sometimes adds records without a sender at the end of a query (protocol/rpc §9.2); tserf
 * does not.
 */
const hasSender = (record: Received) => (record as { readonly From?: string }).From !== '';

/** Serf acknowledges a `stream` request slightly before the stream starts receiving events. */
const streamDelayMs = 200;

/** A rejected query has no records other than its reply. */
const isEndOfQuery = (record: Received) => {
  const { Type: type, Error: error = '' } = record as Readonly<Record<string, string | undefined>>;
  return type === 'done' || error !== '';
};

/**
 * Reads a query's reply, its records (in a fixed order) and its final record. A header precedes
 * each record.
 */
async function queryResult(asker: WireClient): Promise<readonly Received[]> {
  const [answer, ...rest] = await asker.takeUntil(isEndOfQuery);
  const records = rest.filter((_, index) => index % 2 === 1);
  return [answer, ...sorted(records.filter(hasSender)), records.at(-1)];
}

/** Makes the agent respond to every query with this name. */
async function answer(agent: Agent, name: string, text: string): Promise<void> {
  const node = await Client.connect({ address: agent.rpc });
  const queries = await node.events({ filter: `query:${name}` });
  void (async () => {
    for await (const event of queries) {
      if (event.type === 'query') await event.respond(text);
    }
  })().catch(() => {
    // The stream ends with an error when the agent stops.
  });
  await sleep(streamDelayMs);
}

afterEach(killAll);

describe('streams', () => {
  test('are rejected if the filter is invalid or the sequence number is in use', () =>
    same({}, async (agent) => {
      const one = await client(agent);
      const received = [];
      for (const type of ['user, query', 'bogus', 'user,', 'User', 'member-join:x', '*:x', ' ']) {
        received.push(await one.ask('stream', 1, { Type: type }, 1));
      }
      for (const type of ['member-join,user:,query:x', '', '*', null]) {
        received.push(await one.ask('stream', 2, { Type: type }, 1));
      }
      return received;
    }));

  test('deliver the events that match their filter', () =>
    same({}, async (agent) => {
      const types = [
        '*',
        'user',
        'user:deploy',
        'query',
        'query:load',
        'user:,query:',
        'user:x,query:y',
      ];
      const listeners = await Promise.all(types.map(() => client(agent)));
      const other = await client(agent);
      const all = <T>(work: (listener: WireClient, type: string) => Promise<T>) =>
        Promise.all(listeners.map((listener, index) => work(listener, types[index] ?? '')));

      const received: Received[] = await all((listener, type) =>
        listener.ask('stream', 50, { Type: type }, 1),
      );
      // Wait and discard any early records. The agent delays member events to coalesce them, so its
      // own join event may or may not reach the listeners.
      await sleep(1_500);
      await all((listener) => listener.takeUntilQuiet(1_000));
      const event = { Payload: bytes('abc'), Coalesce: false };
      for (const name of ['deploy', 'other', '']) {
        received.push(await other.ask('event', 1, { Name: name, ...event }, 1));
      }
      received.push(await other.ask('event', 2, { Name: 'deploy', Payload: null }, 1));
      const question = { Timeout: 500_000_000, Payload: bytes('15m') };
      for (const name of ['load', 'other', '_serf_ping']) {
        const payload = name === '_serf_ping' ? null : question.Payload;
        received.push(
          await other.ask('query', 3, { ...question, Name: name, Payload: payload }, 1),
        );
      }
      received.push(await all((listener) => listener.takeUntilQuiet(1_000)));
      received.push(await all((listener) => listener.ask('stop', 60, { Stop: 50 }, 1)));
      received.push(await other.ask('event', 4, { Name: 'deploy', ...event }, 1));
      received.push(await all((listener) => listener.takeUntilQuiet(300)));
      return received;
    }));

  test('deliver an event that may be coalesced, and member updates', () =>
    same({ withPeer: true }, async (agent) => {
      const listener = await client(agent);
      const other = await client(agent);
      await sleep(2_000);
      const received = [await listener.ask('stream', 1, { Type: '*' }, 1)];
      await listener.takeUntilQuiet(200);
      received.push(
        await other.ask('event', 1, { Name: 'e', Payload: bytes('one'), Coalesce: true }, 1),
      );
      received.push(await other.ask('tags', 2, { Tags: { role: 'db' } }, 1));
      const records = await listener.take(4, 30_000);
      return [...received, sorted(records)];
    }));
});

describe('queries', () => {
  const ask = (fields: object) => ({ Timeout: 2_000_000_000, Name: 'load', ...fields });

  test('return acks, responses and an end record', () =>
    same({ withPeer: true }, async (agent, peer) => {
      await Promise.all([answer(agent, 'load', '1.02'), answer(peer, 'load', '0.50')]);
      const one = await client(agent);
      const received = [];
      for (const fields of [
        { RequestAck: true },
        { RequestAck: false },
        { RequestAck: true, FilterNodes: ['beta'] },
        { RequestAck: true, FilterNodes: ['nobody'] },
        { RequestAck: true, FilterTags: { role: '^$' } },
        { RequestAck: true, FilterTags: { role: 'x' } },
        { RequestAck: true, FilterTags: { role: '(' } },
        { RequestAck: true, RelayFactor: 1 },
        { RequestAck: true, Name: 'unanswered' },
        { RequestAck: false, Timeout: -1 },
      ]) {
        one.request('query', 30, ask(fields));
        received.push(await queryResult(one));
      }
      return received;
    }));

  test('are rejected if the name is reserved or the size is above the limit', () =>
    same({}, async (agent) => {
      const one = await client(agent);
      const received = [];
      for (const fields of [
        { Name: '_serf_x' },
        { Name: '_serf_' },
        { Name: '_serf_ping', Payload: bytes('x') },
        { Payload: new Uint8Array(2_000) },
        { Name: 'x'.repeat(1_100) },
      ]) {
        received.push(await one.ask('query', 31, ask(fields), 1));
      }
      return received;
    }));

  test('accept one response per ID, on the connection that received the query, before the deadline', () =>
    same({}, async (agent) => {
      const asker = await client(agent);
      const node = await client(agent);
      const stranger = await client(agent);
      const received = [
        await node.ask('stream', 1, { Type: 'query:ask' }, 1),
        await node.ask('stream', 2, { Type: 'query' }, 1),
      ];
      await sleep(streamDelayMs);
      asker.request('query', 1, ask({ Name: 'ask', Payload: bytes('hi') }));
      const records = await node.take(4);
      // Either stream can be first, but the query IDs are always 1 and 2.
      received.push(sorted(records.map((one) => JSON.stringify(one).replace(/"Seq":\d/, ''))));
      const respond = (id: number | bigint, payload: Uint8Array | null) =>
        node.ask('respond', 3, { ID: id, Payload: payload }, 1);
      received.push(
        await stranger.ask('respond', 1, { ID: 1, Payload: bytes('x') }, 1),
        await respond(99, bytes('x')),
        await respond(0, null),
        await respond(2n ** 64n - 1n, null),
        await respond(1, bytes('my response')),
        await respond(1, bytes('again')),
        await respond(2, bytes('again')),
        await queryResult(asker),
      );
      // Wait a little longer, because the responder's deadline is slightly later than the sender's.
      await sleep(streamDelayMs);
      received.push(await respond(1, bytes('late')), await respond(2, bytes('late')));
      return received;
    }));

  test.each([
    ['without a payload', null],
    ['with a binary payload', new Uint8Array([0, 255])],
  ])('return a response %s', (_what, payload) =>
    same({ withPeer: true }, async (agent) => {
      const asker = await client(agent);
      const node = await client(agent);
      const received = [await node.ask('stream', 1, { Type: 'query' }, 1)];
      await sleep(streamDelayMs);
      asker.request('query', 1, ask({ Name: 'ask', Payload: payload }));
      received.push(
        await node.take(2),
        await node.ask('respond', 3, { ID: 1, Payload: payload }, 1),
      );
      return [...received, await queryResult(asker)];
    }),
  );
});

describe('an empty payload and a missing one', () => {
  const empty = new Uint8Array();

  /**
   * Replaces empty payloads with null if the Serf under test does so, such as 0.9.4 (protocol/rpc
   * §17).
   */
  async function likeSerfUnderTest(): Promise<(received: unknown) => unknown> {
    const reference = await client(await Agent.start(serf, { node: 'reference' }));
    const [answer] = await reference.ask('query', 1, { Name: '_serf_ping', Payload: empty }, 1);
    const isTreatedAsMissing = (answer as { readonly Error: string }).Error === '';
    return (received) =>
      isTreatedAsMissing
        ? JSON.parse(JSON.stringify(received).replaceAll('"bytes "', 'null'))
        : received;
  }

  test('remain distinct in events between Serf and tserf, also when replayed to new members', async () => {
    const normalized = await likeSerfUnderTest();
    const expected = {
      'alpha: none': null,
      'alpha: empty': 'bytes ',
      'beta: none': null,
      'beta: empty': 'bytes ',
    };
    const listen = async (agent: Agent) => {
      const listener = await client(agent);
      await listener.ask('stream', 1, { Type: 'user' }, 1);
      return async () => {
        const received = await listener.take(2 * Object.keys(expected).length);
        const events = received.filter((_, index) => index % 2 === 1) as Record<string, string>[];
        return Object.fromEntries(events.map(({ Name = '', Payload }) => [Name, Payload]));
      };
    };
    const alpha = await Agent.start(tserf, { node: 'alpha' });
    const beta = await Agent.start(serf, { node: 'beta' });
    await beta.join(alpha);
    const listeners = [await listen(alpha), await listen(beta)];

    for (const agent of [alpha, beta]) {
      const sender = await client(agent);
      for (const [what, payload] of Object.entries({ none: null, empty })) {
        const event = { Name: `${agent.node}: ${what}`, Payload: payload, Coalesce: false };
        await sender.ask('event', 1, event, 1);
      }
    }
    for (const readEvents of listeners)
      expect(normalized(await readEvents())).toEqual(normalized(expected));

    for (const [line, node, seed] of [
      [tserf, 'gamma', beta],
      [serf, 'delta', alpha],
    ] as const) {
      const late = await Agent.start(line, { node });
      const readEvents = await listen(late);
      await call(line, 'join', '-replay', `-rpc-addr=${late.rpc}`, seed.gossip);
      expect(normalized(await readEvents()), node).toEqual(normalized(expected));
    }
  });
});

describe('keys', () => {
  const first = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=';
  const second = '5K9OtfP7efFrNKe5WCQvXvnaXJ5cWP0SvXiwe0kkjM4=';
  const changes = [
    ['list-keys', undefined],
    ['install-key', second],
    ['install-key', second],
    ['list-keys', undefined],
    ['use-key', second],
    ['remove-key', second],
    ['remove-key', first],
    ['remove-key', first],
    ['use-key', first],
    ['install-key', 'bad!'],
    ['install-key', ''],
    ['install-key', 'AAAA'],
    ['use-key', 'x'],
    ['list-keys', undefined],
  ] as const;

  test.each([
    ['with encryption', [`-encrypt=${first}`]],
    ['without encryption', []],
  ])('%s: list, install, use and remove keys', (_how, flags) =>
    same({ flags }, async (agent) => {
      const one = await client(agent);
      const received = [];
      for (const [command, key] of changes) {
        const body = key === undefined ? undefined : { Key: key };
        const [header, reply] = await one.ask(command, 5, body, 2);
        // Only tserf sends the primary keys. Serf's clients ignore them.
        const { PrimaryKeys: _, ...known } = reply as Record<string, unknown>;
        received.push([header, known]);
      }
      return received;
    }),
  );

  test('key changes in a cluster return the result of each node', () =>
    same({ withPeer: true, flags: [`-encrypt=${first}`] }, async (agent) => {
      const one = await client(agent);
      return [
        await one.ask('install-key', 1, { Key: second }, 2),
        await one.ask('use-key', 2, { Key: second }, 2),
        await one.ask('remove-key', 3, { Key: second }, 2),
        await one.ask('remove-key', 4, { Key: first }, 2),
      ];
    }));
});

test('monitors accept valid log levels, one stream at a time', () =>
  same({}, async (agent) => {
    const one = await client(agent);
    const received = [];
    for (const level of ['loud', '', 'error', 'ERR', 'err']) {
      received.push(await one.ask('monitor', 9, { LogLevel: level }, 1));
    }
    received.push(await one.ask('monitor', 10, { LogLevel: 'debug' }, 1));
    received.push(await one.ask('stop', 11, { Stop: 9 }, 1));
    const [answer, header, record] = await one.ask('monitor', 12, { LogLevel: 'info' }, 3);
    const { Log: line } = record as { readonly Log: string };
    return [
      ...received,
      answer,
      header,
      Object.keys(record as object),
      line.replace(/^\S+ \S+/, ''),
    ];
  }));
