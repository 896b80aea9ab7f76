import { expect, test } from 'vitest';
import {
  acceptedPipelineLimits,
  ackDelayMs,
  promptAckBytes,
} from '../../../src/engine/pipelines/accepted-pipelines.js';
import { acceptedLimit } from '../../../src/engine/streams/accepted-streams.js';
import { decodePipelineMessages } from '../../../src/wire/pipeline-messages.js';
import { FakeConnection, remote } from '../recorder-world.js';
import { answersOn, frameOf, ShellUnderTest, sentOn } from '../shell-under-test.js';

const call = (id: number) =>
  ({
    type: 'call',
    id,
    name: 'get',
    timeoutMs: 500,
    limit: 0,
    trace: undefined,
    payload: undefined,
  }) as const;
const elsewhere = { address: Uint8Array.of(10, 6, 6, 6) };
const idsIn = ({ notices }: ShellUnderTest) =>
  notices
    .flatMap((notice) => (notice.type === 'batch' ? decodePipelineMessages(notice.content) : []))
    .map((message) => 'id' in message && message.id);
const typesOn = (connection: FakeConnection) => answersOn(connection).map(({ type }) => type);

test('messages are handled in order, and one ack covers many frames', async () => {
  const node = new ShellUnderTest();
  const payload = Uint8Array.of(4, 1, 2);
  const frames = [frameOf(call(1), { type: 'serf', payload }), frameOf(call(2)), frameOf(call(3))];
  const [first, ...later] = frames as [Uint8Array, Uint8Array, Uint8Array];

  const connection = await node.accept({}, first);
  connection.arrive(...later.flatMap((frame) => [frame.slice(0, 3), frame.slice(3)]));
  await node.pass(ackDelayMs);

  expect(idsIn(node)).toEqual([1, 2, 3]);
  expect(node.notices[0]).toMatchObject({
    from: 'n9',
    arrived: node.world.wallClockMs() - ackDelayMs,
  });
  expect(node.inputs).toMatchObject([{ message: { body: payload }, via: 'stream' }]);
  expect(answersOn(connection)).toEqual([
    { type: 'ack', receivedBytes: first.length },
    { type: 'ack', receivedBytes: frames.reduce((sum, { length }) => sum + length, 0) },
  ]);
});

test('a large frame is acknowledged as soon as it is complete', async () => {
  const node = new ShellUnderTest();
  const first = frameOf(call(1));
  const large = frameOf({ type: 'serf', payload: new Uint8Array(2 * promptAckBytes) });
  const connection = await node.accept({}, first);

  connection.arrive(large.slice(0, -10), large.slice(-10));
  await node.turns();

  const receivedBytes = first.length + large.length;
  expect(answersOn(connection).at(-1)).toEqual({ type: 'ack', receivedBytes });
});

test.each([
  [{ version: 2 }, 'the member supports only version 1 of pipelines'],
  [{ node: 'another' }, 'another node has the address of the member'],
  [{ from: '\0' }, 'the hello has no valid name'],
  [{ address: Uint8Array.of(1) }, 'the hello has no valid address'],
])('a hello with %j is refused', async (hello, reason) => {
  const node = new ShellUnderTest();

  const connection = await node.accept(hello, frameOf(call(1)));

  expect(answersOn(connection)).toEqual([
    { type: 'ack', receivedBytes: 0 },
    { type: 'goodbye', reason },
  ]);
  expect([node.notices, connection.ending]).toEqual([[], 'finished']);
});

test.each([
  ['garbage', new Uint8Array(9)],
  ["an acceptor's message", frameOf({ type: 'ack', receivedBytes: 0 })],
])('%s ends a pipeline with a goodbye, and is not acknowledged', async (_, bytes) => {
  const node = new ShellUnderTest();

  const connection = await node.accept({}, bytes);

  expect(answersOn(connection)).toMatchObject([{ receivedBytes: 0 }, { type: 'goodbye' }]);
  expect(node.world.lines).toContainEqual(
    expect.stringContaining('ERR memberlist: failed to receive'),
  );
});

test("a call in a member's name from another address is ignored", async () => {
  const node = new ShellUnderTest();

  await node.accept(elsewhere, frameOf(call(1)));
  await node.pass(2_000);

  expect(node.notices).toEqual([]);
  expect(node.world.lines).toContainEqual(expect.stringContaining('claims to be from n9'));
});

test('a call from a member that has moved waits for the news of its new address', async () => {
  const node = new ShellUnderTest();
  await node.accept(elsewhere, frameOf(call(1)));
  await node.pass(300);

  node.addresses.set('n9', { ...remote, host: '10.6.6.6' });
  await node.pass(100);

  expect(idsIn(node)).toEqual([1]);
});

test("a reply takes a pipeline of its own, and only to the member's address", async () => {
  const node = new ShellUnderTest();
  const reply = { type: 'reply', id: 1, outcome: 'ok', payload: undefined } as const;

  node.sendBatch(reply, { lane: 'replies', replyTo: { ...remote, host: '10.6.6.6' } });
  await node.turns();

  expect(node.world.dialed.map(({ to }) => to)).toEqual([remote]);
  expect(sentOn(node.connections[0]).messages).toEqual([reply]);
});

test('calls for which the application has no room are not acknowledged', async () => {
  const node = new ShellUnderTest();
  node.world.hasRoomFor = (member) => member !== 'n9';

  const refused = await node.accept({}, frameOf(call(1)));
  await node.accept({ from: 'n8' }, frameOf(call(2)));

  expect(answersOn(refused)).toMatchObject([{ receivedBytes: 0 }, { type: 'goodbye' }]);
  expect(idsIn(node)).toEqual([2]);
});

test('beyond the limits, a new pipeline is asked to close, and then evicts an unused one', async () => {
  const node = new ShellUnderTest();
  const { lasting, total } = acceptedPipelineLimits;
  const connections: FakeConnection[] = [];
  const at = (index: number) => connections[index] as FakeConnection;
  for (let id = 0; id < total; id += 1) connections.push(await node.accept({}, frameOf(call(id))));
  expect(typesOn(at(lasting - 1))).toEqual(['ack']);
  expect([typesOn(at(lasting)), at(lasting).ending]).toEqual([['ack', 'goodbye', 'ack'], 'open']);
  at(0).arrive(frameOf(call(0)));
  at(1).arrive(frameOf(call(1)).slice(0, 1));
  await node.turns();

  await node.accept({}, frameOf(call(total)));

  expect(idsIn(node).at(-1)).toBe(total);
  expect(connections.filter(({ ending }) => ending !== 'open')).toEqual([at(1)]);
  expect(typesOn(await node.accept({ isWatch: true }))).toEqual(['ack']);
});

test('incomplete frames are limited in total, and the largest is dropped', async () => {
  const node = new ShellUnderTest();
  const header = Uint8Array.of(64, 1, 0x40, 0, 0);
  const connections: FakeConnection[] = [];

  for (const mebibytes of [15, 19, 15, 16]) {
    const connection = await node.accept({}, header);
    connection.arrive(new Uint8Array(mebibytes * 2 ** 20));
    connections.push(connection);
  }
  await node.turns();

  expect(connections.map(({ ending }) => ending)).toEqual(['open', 'finished', 'open', 'open']);
});

test('silent strangers cannot evict a pipeline', async () => {
  const node = new ShellUnderTest();
  const connection = await node.accept({ isWatch: true });

  for (let count = 0; count < 2 * acceptedLimit; count += 1)
    node.shell.receiveStream(new FakeConnection());

  expect(connection.ending).toBe('open');
});

test('a watch stream has no deadline, and gets a goodbye when the node has left', async () => {
  const node = new ShellUnderTest();
  const connection = await node.accept({ isWatch: true });

  node.shell.sayGoodbye();

  expect(connection.timeoutsMs).toEqual([Number.POSITIVE_INFINITY]);
  expect(answersOn(connection).at(-1)).toEqual({ type: 'goodbye', reason: 'the member has left' });
});

test('a watcher beyond the limit evicts the oldest, which gets a goodbye', async () => {
  const node = new ShellUnderTest();
  const oldest = await node.accept({ isWatch: true });
  for (let count = 1; count < acceptedPipelineLimits.watches; count += 1)
    await node.accept({ isWatch: true });

  expect(typesOn(await node.accept({ isWatch: true }))).toEqual(['ack']);
  expect(typesOn(oldest).at(-1)).toBe('goodbye');
});
