import { describe, expect, test } from 'vitest';
import { MsgpackWriter } from '../../src/wire/msgpack-writer.js';
import { encodeSerfMessage } from '../../src/wire/serf-codec.js';
import type { QueryMessage } from '../../src/wire/serf-messages.js';
import { Network, type NodeUnderTest } from './nodes-under-test.js';

const bytes = (text: string) => new TextEncoder().encode(text);

/** Builds a Serf message with arbitrary fields. */
function body(type: number, fields: (writer: MsgpackWriter) => void, count: number): Uint8Array {
  const writer = new MsgpackWriter();
  writer.byte(type).mapHeader(count);
  fields(writer);
  return writer.finish();
}

/** Returns the parts of a node's state that a message could change. */
const shown = (under: NodeUnderTest) => ({
  stats: under.node.stats(),
  members: under.statuses(),
  events: under.userEvents.length,
  queries: under.queries.length,
  state: under.state(),
});

const query: QueryMessage = {
  type: 'query',
  ltime: 1,
  id: 1,
  address: Uint8Array.of(10, 9, 9, 9),
  port: 7_946,
  sourceNode: 'x',
  filters: undefined,
  flags: 0,
  relayFactor: 0,
  timeout: 1e9,
  name: 'load',
  payload: undefined,
};

/** 2^64 − 1 */
const absurd = Uint8Array.of(0xcf, ...new Array(8).fill(0xff));
const notText = Uint8Array.of(0xff, 0xfe);

describe('an invalid message is refused, reported and counted, and changes nothing else:', () => {
  test.each([
    [
      'an event at Lamport time 2^64 - 1',
      body(3, (w) => w.key('LTime').raw(absurd).key('Name').text('x'), 2),
    ],
    [
      'a query at Lamport time 2^64 - 1',
      body(4, (w) => w.key('LTime').raw(absurd).key('Name').text('x'), 2),
    ],
    [
      'a join at Lamport time 2^64 - 1',
      body(1, (w) => w.key('LTime').raw(absurd).key('Node').text('x'), 2),
    ],
    [
      'a query with an empty filter (weakness 6)',
      body(
        4,
        (w) => w.key('Filters').arrayHeader(1).bytes(new Uint8Array()).key('LTime').uint(5),
        2,
      ),
    ],
    [
      'an intent about a name that is not UTF-8',
      body(1, (w) => w.key('LTime').uint(5).key('Node').bytes(notText), 2),
    ],
    [
      'a query of more filters than it has',
      body(4, (w) => w.key('Filters').arrayHeader(100_000_000), 1),
    ],
    ['a relay to nowhere', body(9, (w) => w.key('DestName').text('x'), 1)],
    [
      'a relay to a foreign address',
      encodeSerfMessage({
        type: 'relay',
        address: Uint8Array.of(192, 0, 2, 1),
        port: 53,
        zone: '',
        node: 'alpha',
        inner: Uint8Array.of(5, 0x80),
      }),
    ],
    [
      'a key query of megabytes, by stream',
      encodeSerfMessage({
        ...query,
        name: '_serf_install-key',
        payload: new Uint8Array(4_000_000),
      }),
    ],
    [
      'an answer by a name that is longer than any member’s',
      body(5, (w) => w.key('From').text('x'.repeat(1_000_000)).key('LTime').uint(1), 2),
    ],
    ['a message of no known kind', Uint8Array.of(77, 0x80)],
    [
      'a message that belongs inside others',
      encodeSerfMessage({ type: 'keyRequest', key: new Uint8Array() }),
    ],
  ])('%s', (_, message) => {
    const under = new Network().start('alpha');
    const before = shown(under);

    const outputs = under.receiveBytes(message);

    expect(outputs).toMatchObject([{ type: 'report', code: 'badMessage' }]);
    expect(under.node.counters.badMessages).toBe(1);
    expect(shown(under)).toEqual(before);
  });
});

test.each(['install', 'use', 'remove'])(
  'a query to %s a key is rejected and not rebroadcast if the key is missing, because it would crash Serf 0.9.4 (weakness 6)',
  (operation) => {
    const under = new Network().start('alpha');

    const outputs = under.receive({ ...query, name: `_serf_${operation}-key` });

    expect(outputs.filter(({ type }) => type === 'packet')).toHaveLength(1);
    expect(under.node.stats()).toMatchObject({ query_queue: '0', query_time: '2' });
  },
);

test('a query to list keys needs no payload and is rebroadcast', () => {
  const under = new Network().start('alpha');

  under.receive({ ...query, name: '_serf_list-keys' });

  expect(under.node.stats()).toMatchObject({ query_queue: '1' });
});

test('a query for tags that are not UTF-8 matches no member and is rebroadcast', () => {
  const under = new Network().start('alpha');
  const writer = new MsgpackWriter();
  writer.byte(1).mapHeader(2).key('Expr').text('.*').key('Tag').bytes(notText);

  under.receive({ ...query, filters: [writer.finish()] });

  expect(under.queries).toEqual([]);
  expect(under.node.counters.badMessages).toBe(1);
  expect(under.node.stats()).toMatchObject({ query_queue: '1' });
});

test('a query and a response with names that are not UTF-8 are delivered, with U+FFFD for invalid bytes', () => {
  const under = new Network().start('alpha');

  under.receiveBytes(
    body(
      4,
      (w) => w.key('LTime').uint(5).key('Name').bytes(notText).key('SourceNode').bytes(notText),
      3,
    ),
  );
  under.ask('who');
  const { id = -1, ltime = -1 } = under.queries[1] ?? {};
  under.receiveBytes(
    body(
      5,
      (w) =>
        w
          .key('From')
          .bytes(notText)
          .key('ID')
          .uint(id)
          .key('LTime')
          .uint(ltime)
          .key('Payload')
          .bytes(notText),
      4,
    ),
  );

  expect(under.queries[0]).toMatchObject({ name: '\ufffd\ufffd', from: '\ufffd\ufffd' });
  expect(under.outputs).toContainEqual({
    type: 'queryResponse',
    request: 1,
    from: '\ufffd\ufffd',
    payload: notText,
  });
});

test('the number of unanswered queries is limited', () => {
  const under = new Network().start('alpha');
  for (let ltime = 1; ltime <= 5_000; ltime += 1) under.receive({ ...query, ltime, timeout: 1e15 });

  const respond = (index: number, request: number) => {
    const { query: handle = -1 } = under.queries[index] ?? {};
    under.feed({ type: 'respond', request, query: handle, payload: bytes('x') });
    return under.result(request);
  };

  expect(under.queries).toHaveLength(5_000);
  expect(respond(0, 1)).toContain('past the deadline');
  expect(respond(4_999, 2)).toBe('ok');
});

test('the number of running outgoing queries is limited', () => {
  const under = new Network().start('alpha');
  for (let count = 0; count < 1_024; count += 1) under.ask('who', { timeoutMs: 60_000 });

  under.outputs.length = 0;
  under.ask('who');

  expect(under.result(1)).toBe('too many running queries (limit: 1024)');
});

test('queries that the application closed do not count as running', () => {
  const under = new Network().start('alpha');
  for (let count = 0; count < 1_024; count += 1) under.ask('who', { timeoutMs: 1e12 });
  under.feed({ type: 'endQuery', request: 2, query: 1 });
  expect(under.result(2)).toBe('ok');

  under.outputs.length = 0;
  under.ask('who');

  expect(under.result(1)).toBe('ok');
});

test('queries that finished early do not count as running, regardless of their deadlines', () => {
  const under = new Network().start('alpha');
  const early = { endEarly: true, filterNodes: ['nobody'], timeoutMs: 60_000 };
  for (let count = 0; count < 1_030; count += 1) under.ask('who', early);
  under.outputs.length = 0;

  under.ask('who');

  expect(under.result(1)).toBe('ok');
});
