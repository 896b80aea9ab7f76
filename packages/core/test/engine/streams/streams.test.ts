import { expect, test } from 'vitest';
import {
  acceptedLimit,
  exchangeLimit,
  foreignWarningLimit,
} from '../../../src/engine/streams/accepted-streams.js';
import { ExchangeError } from '../../../src/engine/streams/exchanges.js';
import { ConnectionError } from '../../../src/net/connection.js';
import { encodeMessage } from '../../../src/wire/message-codec.js';
import { encodePushPull } from '../../../src/wire/push-pull.js';
import { encodeErrorReply, encodeStreamUser } from '../../../src/wire/stream.js';
import { nodeOf } from '../../swim/engine-under-test.js';
import { plainSeal } from '../../wire/vectors.js';
import { FakeConnection, remote, settled } from '../recorder-world.js';
import {
  answerOf,
  ours,
  ping,
  readWith,
  requestOf,
  setUp,
  stateOf,
  theirs,
} from './streams-under-test.js';

test("an exchange sends this node's state and passes the peer's state to the core", async () => {
  const { world, inputs, dialed } = setUp();
  const connection = new FakeConnection(answerOf(encodePushPull(theirs)));
  world.connection = connection;

  await dialed.pushPull(remote, true, true);

  expect(readWith('accepting', connection.written)).toEqual({ type: 'pushPull', state: ours });
  expect(inputs).toEqual([
    { type: 'pushPullReady', exchange: 1, join: true },
    { type: 'pushPullAnswer', exchange: 1, join: true, state: theirs, ignoreOld: true },
  ]);
  expect(connection.ending).toBe('destroyed');
});

test('encoding a large state yields to packets and timers', async () => {
  const nodes = Array.from({ length: 1_000 }, (_, index) => nodeOf(`m${index}`, index));
  const large = { join: true, nodes, userState: new Uint8Array(9) };
  const { world, dialed } = setUp({ state: large });
  const connection = new FakeConnection(answerOf(encodePushPull(theirs)));
  world.connection = connection;
  let turns = 0;
  const count = () => {
    turns += 1;
    if (connection.written.length === 0) setImmediate(count);
  };
  count();

  await dialed.pushPull(remote, true, true);

  expect(turns).toBeGreaterThanOrEqual(4);
  expect(readWith('accepting', connection.written)).toEqual({ type: 'pushPull', state: large });
});

test('a large state is sent uncompressed', async () => {
  const seal = { ...plainSeal, compression: true };
  const large = stateOf('x'.repeat(200 * 1024));
  const { world, dialed } = setUp({ seal, state: large });
  const connection = new FakeConnection(answerOf(encodePushPull(theirs), seal));
  world.connection = connection;

  await dialed.pushPull(remote, false, false);

  expect(connection.written[0]?.[0]).toBe(6);
  const sent = readWith('accepting', connection.written, seal);
  expect(sent?.type === 'pushPull' && sent.state.userState.length).toBe(200 * 1024);
});

test.each([
  [
    'a refused dial',
    new ConnectionError('dial tcp 10.0.0.9:7946: connect: connection refused'),
    'dial tcp 10.0.0.9:7946: connect: connection refused',
  ],
  ['no answer', new FakeConnection(undefined), /^EOF/],
  [
    'half an answer',
    new FakeConnection(answerOf(encodePushPull(theirs)).subarray(0, 20), undefined),
    'unexpected EOF',
  ],
  ['an error', new FakeConnection(answerOf(encodeErrorReply('no\nway'))), 'remote error: no\\nway'],
  [
    'another message',
    new FakeConnection(answerOf(encodeMessage({ type: 'ack', sequence: 1, payload: undefined }))),
    'expected a push/pull response, got a message of type ack',
  ],
  ['garbage', new FakeConnection(Uint8Array.of(6, 0xff, 0xff)), /./],
  [
    'a broken stream',
    new FakeConnection(new ConnectionError('read tcp 10.0.0.9:7946: i/o timeout')),
    'read tcp 10.0.0.9:7946: i/o timeout',
  ],
])('an exchange reports when it ends in %s', async (_what, connection, message) => {
  const { world, dialed } = setUp();
  world.connection = connection;

  await expect(dialed.pushPull(remote, true, true)).rejects.toThrow(message);
  if (connection instanceof FakeConnection) expect(connection.ending).toBe('destroyed');
});

test('an exchange fails when the core refuses the state', async () => {
  const { world, dialed } = setUp({
    refusal: "Node 'x' protocol version (9) is incompatible: [9, 5]",
  });
  world.connection = new FakeConnection(answerOf(encodePushPull(theirs)));

  await expect(dialed.pushPull(remote, true, true)).rejects.toThrow(
    new ExchangeError("Node 'x' protocol version (9) is incompatible: [9, 5]"),
  );
});

test('an exchange ends when the core has no state', async () => {
  const { world, dialed } = setUp({ state: undefined });
  const connection = new FakeConnection();
  world.connection = connection;

  await expect(dialed.pushPull(remote, true, true)).rejects.toThrow(
    'this node has left the cluster',
  );
  expect(connection.written).toEqual([]);
});

test("a request is answered with this node's state", async () => {
  const { inputs, accepted } = setUp();
  const connection = new FakeConnection(requestOf(encodePushPull(theirs)));

  await accepted.accept(connection);

  expect(inputs).toEqual([{ type: 'pushPullRequest', exchange: 1, state: theirs, from: remote }]);
  expect(readWith('dialing', connection.written)).toEqual({ type: 'pushPull', state: ours });
  expect(connection.ending).toBe('finished');
});

test('a request may arrive byte by byte', async () => {
  const { inputs, accepted } = setUp();
  const bytes = [...requestOf(encodePushPull(theirs))].map((byte) => Uint8Array.of(byte));

  await accepted.accept(new FakeConnection(...bytes));

  expect(inputs).toHaveLength(1);
});

test('a refused merge is logged', async () => {
  const { world, accepted } = setUp({ refusal: 'no' });
  const connection = new FakeConnection(requestOf(encodePushPull(theirs)));

  await accepted.accept(connection);

  expect(connection.written).toHaveLength(1);
  expect(world.lines.at(-1)).toBe('ERR memberlist: Failed push/pull merge: no from=10.0.0.9:7946');
});

test.each(['me', ''])('a ping for %j is answered over the stream', async (node) => {
  const { accepted } = setUp();
  const connection = new FakeConnection(requestOf(encodeMessage({ ...ping, node })));

  await accepted.accept(connection);

  expect(readWith('dialing', connection.written)).toEqual({
    type: 'ack',
    ack: { type: 'ack', sequence: 7, payload: undefined },
  });
});

test('a ping for another node is not answered', async () => {
  const { world, accepted } = setUp();
  const connection = new FakeConnection(requestOf(encodeMessage({ ...ping, node: 'foo' })));

  await accepted.accept(connection);

  expect(connection).toMatchObject({ written: [], ending: 'destroyed' });
  expect(world.lines.at(-1)).toBe(
    'WARN memberlist: Got ping for unexpected node foo from=10.0.0.9:7946',
  );
});

test('a user message goes to the core without an answer', async () => {
  const { inputs, accepted } = setUp();
  const body = Uint8Array.of(0xff, 1, 2);
  const connection = new FakeConnection(requestOf(encodeStreamUser(body)));

  await accepted.accept(connection);

  expect(inputs).toEqual([
    { type: 'message', message: { type: 'user', body }, from: remote, via: 'stream' },
  ]);
  expect(connection.written).toEqual([]);
});

test('a node without keys answers an encrypted stream with an error', async () => {
  const { metrics, accepted } = setUp();
  const connection = new FakeConnection(Uint8Array.of(10, 0, 0, 0, 16, 1, 2, 3));

  await accepted.accept(connection);

  expect(readWith('dialing', connection.written)).toMatchObject({ type: 'error' });
  expect(connection.ending).toBe('finished');
  expect(metrics.total('refused_stream', 'NO_KEYRING')).toBe(1);
});

test('a stream with another label is closed without an answer', async () => {
  const { metrics, accepted } = setUp();
  const connection = new FakeConnection(
    requestOf(encodePushPull(theirs), { ...plainSeal, label: 'other' }),
  );

  await accepted.accept(connection);

  expect(connection).toMatchObject({ written: [], ending: 'destroyed' });
  expect(metrics.total('refused_stream', 'WRONG_LABEL')).toBe(1);
});

test('a stream that ends before its request is complete is closed', async () => {
  const { metrics, inputs, accepted } = setUp();
  const empty = new FakeConnection(undefined);
  const half = new FakeConnection(Uint8Array.of(6, 0x83), undefined);
  const broken = new FakeConnection(new ConnectionError('read tcp: connection reset by peer'));

  for (const connection of [empty, half, broken]) await accepted.accept(connection);

  expect([empty, half, broken].map(({ ending }) => ending)).toEqual([
    'destroyed',
    'destroyed',
    'destroyed',
  ]);
  expect(inputs).toEqual([]);
  expect(metrics.total('refused_stream', 'TRUNCATED')).toBe(1);
});

test.each([
  ['many silent streams', acceptedLimit, 0],
  ['large incomplete requests', 4, 16 * 1_024 ** 2],
])('%s cannot lock out a member, because the oldest is closed', async (_, count, bytes) => {
  const { metrics, inputs, accepted } = setUp();
  const large = () => requestOf(encodePushPull({ ...theirs, userState: new Uint8Array(bytes) }));
  const chunks = bytes === 0 ? [] : [large().subarray(0, bytes)];
  const strangers = Array.from({ length: count }, () => new FakeConnection(...chunks));
  for (const connection of strangers) void accepted.accept(connection);
  await settled();

  await accepted.accept(new FakeConnection(requestOf(encodePushPull(theirs))));

  expect(inputs).toHaveLength(1);
  expect(strangers.findLastIndex(({ ending }) => ending !== 'open')).toBe(0);
  expect(metrics.total('dropped_streams')).toBe(1);
});

test('the 128th concurrent push/pull is closed', async () => {
  const { inputs, accepted } = setUp();
  const stuck = Array.from({ length: exchangeLimit + 1 }, () => {
    const connection = new FakeConnection(requestOf(encodePushPull(theirs)));
    connection.write = () => new Promise(() => undefined);
    return connection;
  });

  for (const connection of stuck) void accepted.accept(connection);
  await settled();

  expect(inputs).toHaveLength(exchangeLimit);
  expect(stuck.at(-1)?.ending).toBe('destroyed');
});

test.each([
  [
    'the right ack',
    true,
    new FakeConnection(answerOf(encodeMessage({ type: 'ack', sequence: 7, payload: undefined }))),
  ],
  [
    'an ack for another ping',
    false,
    new FakeConnection(answerOf(encodeMessage({ type: 'ack', sequence: 8, payload: undefined }))),
  ],
  ['no answer', false, new FakeConnection(undefined)],
  ['garbage', false, new FakeConnection(Uint8Array.of(2, 0xc1))],
  ['a refused dial', false, new ConnectionError('dial tcp: connect: connection refused')],
])('a stream probe that encounters %s reports contact: %j', async (_what, contact, connection) => {
  const { world, inputs, dialed } = setUp();
  world.connection = connection;

  await dialed.probe(remote, ping, 1_400);

  expect(inputs).toEqual([{ type: 'streamProbeResult', sequence: 7, contact }]);
  expect(world.dialed).toEqual([{ to: remote, timeoutMs: 400 }]);
  if (connection instanceof FakeConnection) {
    expect(readWith('accepting', connection.written)).toEqual({ type: 'ping', ping });
  }
});

const warningsIn = (lines: readonly string[]) => lines.filter((line) => !line.startsWith('DEBUG'));

test.each([
  ['GET /health HTTP/1.1\r\n\r\n', 'an HTTP request'],
  ['OPTIONS / HTTP/1.0\r\n\r\n', 'an HTTP request'],
  ['\x16\x03\x01\x02\x00\x01', 'a TLS handshake'],
  ['PROXY UNKNOWN\r\n', 'a PROXY protocol header'],
  ['\r\n\r\n\0\r\nQUIT\n\x20\0\0\0', 'a PROXY protocol header'],
])('health checks that send %j are explained once', async (text, what) => {
  const { world, accepted } = setUp();

  for (let count = 0; count < 3; count++) {
    const connection = new FakeConnection(Buffer.from(text, 'latin1'));
    await accepted.accept(connection);
    expect(connection).toMatchObject({ written: [], ending: 'destroyed' });
    world.now += 3_600_000;
  }

  expect(warningsIn(world.lines)).toEqual([
    expect.stringContaining(`WARN memberlist: 10.0.0.9 has sent ${what} to the gossip port`),
  ]);
});

test('the warnings about other protocols are bounded', async () => {
  const { world, accepted } = setUp();

  for (let index = 0; index < 2 * foreignWarningLimit; index++) {
    const connection = new FakeConnection(Buffer.from('GET / HTTP/1.0\r\n\r\n'));
    await accepted.accept(
      Object.assign(connection, { remote: { host: `10.0.1.${index}`, port: 1 } }),
    );
  }

  expect(warningsIn(world.lines)).toHaveLength(foreignWarningLimit);
});
