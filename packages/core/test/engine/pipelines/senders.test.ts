import { expect, test } from 'vitest';
import { idleLimitMs, silenceLimitMs } from '../../../src/engine/pipelines/dialed-pipeline.js';
import { sizeLimits } from '../../../src/engine/pipelines/lanes.js';
import { dialedPipelineLimit } from '../../../src/engine/pipelines/senders.js';
import { ConnectionError } from '../../../src/net/connection.js';
import { plainSeal } from '../../wire/vectors.js';
import { type FakeConnection, remote } from '../recorder-world.js';
import { acknowledge, frameOf, ShellUnderTest, sentOn } from '../shell-under-test.js';

class Caller extends ShellUnderTest {
  /** Makes calls with these IDs in one turn of the event loop. */
  async call(...ids: number[]): Promise<void> {
    for (const id of ids) this.start(id);
    await this.turns();
  }

  start(id: number, { node = 'n9', bytes = 1, timeoutMs = 30_000 } = {}): void {
    const payload = new Uint8Array(bytes);
    this.sendBatch(
      { type: 'call', id, name: 'get', timeoutMs, limit: 0, trace: undefined, payload },
      { node },
    );
  }

  /** Resolves to the encoded reply. */
  async reply(id: number, payload = new Uint8Array(1)): Promise<Uint8Array> {
    const content = this.sendBatch(
      { type: 'reply', id, outcome: 'ok', payload },
      { lane: 'replies' },
    );
    await this.turns();
    return content;
  }

  /** The IDs of the calls on each connection. */
  get sentIds(): unknown[][] {
    return this.connections.map((connection) =>
      sentOn(connection).messages.map((message) => ('id' in message ? message.id : message.type)),
    );
  }

  get failures(): string[] {
    return this.notices.flatMap((notice) =>
      notice.type === 'batchSettled' && notice.failure
        ? `${notice.batch}: ${notice.failure.reason}`
        : [],
    );
  }
}

test('the calls of one turn share a write, and later ones do not wait for an ack', async () => {
  const node = new Caller();

  await node.call(1, 2, 3);
  await node.call(4, 5);

  expect(node.sentIds).toEqual([[1, 2, 3, 4, 5]]);
  expect(node.connections[0]?.written).toHaveLength(2);
  expect(sentOn(node.connections[0]).first).toMatchObject({
    hello: { node: 'n9', from: 'me', address: Uint8Array.of(10, 0, 0, 1), isWatch: false },
  });
});

test('a small query or reply waits neither for larger ones nor for calls, which keep their order', async () => {
  const node = new Caller();
  const message = (bytes: number) =>
    ({
      type: 'streamUser',
      node: 'n9',
      to: remote,
      message: new Uint8Array(bytes),
      deadlineMs: 9_000,
    }) as const;

  const { smallBytes, mediumBytes } = sizeLimits;

  await node.perform(message(mediumBytes + 1), message(smallBytes + 1), message(100));
  node.start(1, { bytes: 59_000 });
  await node.call(2);
  await node.reply(3);

  expect(node.sentIds).toEqual([['serf'], ['serf'], ['serf'], [1, 2], [3]]);
});

test('large messages that are compressed arrive whole, one after the other', async () => {
  const node = new Caller({ seal: { ...plainSeal, compression: true } });
  const texts = [10_000, 40_000, 70_000].map((first) =>
    Array.from({ length: 20_000 }, (_, index) => first + index).join(''),
  );

  for (const text of texts) {
    const message = new TextEncoder().encode(text);
    await node.perform({ type: 'streamUser', node: 'n9', to: remote, message, deadlineMs: 9_000 });
  }

  const { messages } = sentOn(node.connections[0]);
  const received = messages.map((each) => each.type === 'serf' && Buffer.from(each.payload));
  expect(received.map((bytes, index) => String(bytes) === texts[index])).toEqual([
    true,
    true,
    true,
  ]);
});

test('an idle pipeline is closed, and the next call opens another', async () => {
  const node = new Caller();
  await node.call(1);
  acknowledge(node.connections[0]);

  await node.pass(idleLimitMs);
  expect(node.connections[0]?.ending).toBe('open');
  await node.pass(1_000);
  expect(node.connections[0]?.ending).toBe('destroyed');
  await node.call(2);

  expect(node.sentIds).toEqual([[1], [2]]);
  expect(node.failures).toEqual([]);
});

test.each([
  ['is closed', undefined, 'the member closed the connection'],
  ['is reset', new ConnectionError('connection reset by peer'), 'connection reset by peer'],
  ['returns garbage', new Uint8Array(9), 'unexpected frame type 0'],
  ['acknowledges too much', frameOf({ type: 'ack', receivedBytes: 1e6 }), 'unexpected ack'],
  ['starts a huge answer', Uint8Array.of(64, 1, 0, 0, 0, ...new Uint8Array(5_000)), 'larger than'],
])(
  'if a pipeline %s, unacknowledged calls fail and are not repeated',
  async (_, answer, reason) => {
    const node = new Caller();
    await node.call(1);
    acknowledge(node.connections[0]);
    await node.call(2);

    node.connections[0]?.arrive(answer);
    await node.turns();
    await node.call(3);

    expect(node.failures).toEqual([expect.stringMatching(`^2: .*${reason}`)]);
    expect(node.sentIds).toEqual([[1, 2], [3]]);
    expect(node.connections[0]?.ending).toBe('destroyed');
  },
);

test('a pipeline that acknowledges nothing is replaced', async () => {
  const node = new Caller();
  await node.call(1);
  await node.pass(silenceLimitMs - 1_000);
  await node.call(2);
  expect(node.failures).toEqual([]);

  await node.pass(2_000);
  await node.call(3);

  expect(node.failures).toEqual(
    [1, 2].map((id) => `${id}: the member acknowledged nothing for 5 s`),
  );
  expect(node.sentIds).toEqual([[1, 2], [3]]);
});

test('a slow link is not replaced while parts of a frame are acknowledged', async () => {
  const node = new Caller();
  node.start(1, { bytes: 50_000 });

  for (const receivedBytes of [10_000, 20_000, 30_000]) {
    await node.pass(silenceLimitMs - 1_000);
    node.connections[0]?.arrive(frameOf({ type: 'ack', receivedBytes }));
  }
  await node.pass(1_000);

  expect(node.failures).toEqual([]);
});

test("this node's own stall is not taken for the member's silence", async () => {
  const node = new Caller();
  await node.call(1);

  node.world.now += 10 * silenceLimitMs;
  await node.pass(0);

  expect(node.failures).toEqual([]);
});

test('after a goodbye, later calls wait for the earlier ones, and take a new pipeline', async () => {
  const node = new Caller();
  await node.call(1);
  node.connections[0]?.arrive(frameOf({ type: 'goodbye', reason: 'full' }));
  await node.turns();

  await node.call(2);
  expect(node.sentIds).toEqual([[1]]);
  acknowledge(node.connections[0]);
  await node.turns();

  expect(node.sentIds).toEqual([[1], [2]]);
  expect(node.failures).toEqual([]);
});

test("a refused call fails with the goodbye's reason", async () => {
  const node = new Caller();
  await node.call(1);

  node.connections[0]?.arrive(frameOf({ type: 'goodbye', reason: 'wrong\nnode' }), undefined);
  await node.turns();

  expect(node.failures).toEqual(['1: wrong\\nnode']);
});

test('a call that a Serf member ignores is left to time out', async () => {
  const node = new Caller({ isTserf: () => false });
  await node.call(1);

  node.connections[0]?.arrive(undefined);
  await node.turns();

  expect([node.failures, node.world.lines]).toEqual([[], []]);
});

test('when a dial times out, only the calls that were made meanwhile get another', async () => {
  const node = new Caller();
  const { dial } = node.world;
  node.world.dial = async () => {
    node.world.dial = dial;
    node.start(2);
    node.world.now += silenceLimitMs;
    throw new ConnectionError('i/o timeout', { code: 'ETIMEDOUT' });
  };

  await node.call(1);

  expect(node.failures).toEqual(['1: i/o timeout']);
  expect(sentOn(node.connections[0]).messages).toMatchObject([{ id: 2, timeoutMs: 25_000 }]);
});

test('a response is not freed while it is being written, although it was acknowledged', async () => {
  const node = new Caller();
  await node.reply(1, new Uint8Array(200_000));
  const [connection] = node.connections as [FakeConnection];
  const frameBytes = sentOn(connection).bytes;
  const blockedWrites: (() => void)[] = [];
  connection.write = () => new Promise((resolve) => blockedWrites.push(resolve));
  const payload = await node.reply(2, new Uint8Array(200_000));

  connection.arrive(frameOf({ type: 'ack', receivedBytes: 2 * frameBytes }));
  await node.turns();
  expect(payload.length).toBeGreaterThan(200_000);

  for (const finish of blockedWrites) {
    finish();
    await node.turns();
  }
  expect(payload).toHaveLength(0);
});

test('replies are sent again, in order, after a broken connection and a refused one', async () => {
  const node = new Caller();
  await node.reply(1);
  acknowledge(node.connections[0]);
  await node.reply(2);
  node.dialFailure = new ConnectionError('connection refused');
  node.connections[0]?.arrive(undefined);
  await node.reply(3);
  await node.pass(100);

  node.dialFailure = undefined;
  await node.pass(1_000);

  expect(node.sentIds).toEqual([
    [1, 2],
    [2, 3],
  ]);
  expect(node.failures).toEqual([]);
});

test('a reply is given up at its deadline, with the cause, after few attempts', async () => {
  const node = new Caller();
  node.dialFailure = new ConnectionError('connection refused');
  await node.reply(1);

  await node.pass(32_000);

  expect(node.failures).toEqual(['1: it could not be sent in time: connection refused']);
  expect(node.world.dialed.length).toBeLessThan(40);
});

test('a reply that is late already is neither sent nor logged', async () => {
  const node = new Caller();
  const reply = { type: 'reply', id: 1, outcome: 'ok', payload: undefined } as const;

  node.sendBatch(reply, { lane: 'replies', deadline: node.world.wallClockMs() - 1 });
  await node.turns();

  expect([node.sentIds, node.world.lines, node.failures.length]).toEqual([[], [], 1]);
});

test('the application is told when an idle pipeline for its calls breaks', async () => {
  const node = new Caller();
  await node.call(1);
  acknowledge(node.connections[0]);

  node.connections[0]?.arrive(undefined);
  await node.turns();

  expect(node.notices.at(-1)).toEqual({ type: 'callsBroken', node: 'n9' });
});

test('after this node has moved, its calls take a pipeline that names its new address', async () => {
  let host = '10.0.0.2';
  const node = new Caller({ own: () => ({ host, port: 7946 }) });
  await node.call(1);
  acknowledge(node.connections[0]);

  host = '10.0.0.1';
  await node.call(2);
  await node.turns();

  expect(node.sentIds).toEqual([[1], [2]]);
  expect(sentOn(node.connections[1]).first).toMatchObject({
    hello: { address: Uint8Array.of(10, 0, 0, 1) },
  });
});

test('members take turns when there are more of them than pipelines', async () => {
  const node = new Caller();
  const count = dialedPipelineLimit + 2;
  for (let id = 0; id < count; id += 1) node.addresses.set(`n${id}`, { ...remote, port: id + 1 });
  for (let id = 0; id < dialedPipelineLimit; id += 1) node.start(id, { node: `n${id}` });
  await node.turns();
  for (const connection of node.connections.slice(0, 2)) acknowledge(connection);
  await node.turns();

  for (const id of [count - 2, count - 1]) node.start(id, { node: `n${id}` });
  await node.turns();

  expect(node.sentIds.flat()).toHaveLength(count);
  expect(node.connections.filter(({ ending }) => ending === 'open')).toHaveLength(count - 2);
  expect(node.failures).toEqual([]);
});
