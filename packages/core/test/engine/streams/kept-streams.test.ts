import { describe, expect, test } from 'vitest';
import { acceptedLimit } from '../../../src/engine/streams/accepted-streams.js';
import { maxUserStreamMs } from '../../../src/engine/streams/exchanges.js';
import {
  keptIdleMs,
  keptLimit,
  keptPerPeerLimit,
} from '../../../src/engine/streams/kept-streams.js';
import { ConnectionError } from '../../../src/net/connection.js';
import { encodeMessage } from '../../../src/wire/message-codec.js';
import { encodeStreamUser } from '../../../src/wire/stream.js';
import { FakeConnection, remote, settled } from '../recorder-world.js';
import { answerOf, readWith, requestOf, setUp } from './streams-under-test.js';

const body = Uint8Array.of(4, 1, 2, 3);
const receipt = (sequence: number) =>
  answerOf(encodeMessage({ type: 'ack', sequence, payload: undefined }));

describe('the dialing side', () => {
  function dialer() {
    const { world, dialed } = setUp();
    /** Sends a message. If that needs a new stream, it gets `connection`. */
    const send = (connection: FakeConnection, to = remote) => {
      world.connection = connection;
      return dialed.sendUser({ to, node: 'n9', message: body, deadlineMs: 50_000 });
    };
    return { world, send };
  }

  test('sends further messages on a stream whose peer confirms them', async () => {
    const { world, send } = dialer();
    const kept = new FakeConnection(receipt(1), receipt(2));

    expect([await send(kept), await send(new FakeConnection())]).toEqual([undefined, undefined]);

    expect(kept.written.map((bytes) => readWith('accepting', [bytes]))).toEqual([
      { type: 'user', body, receipt: 1 },
      { type: 'user', body, receipt: 2 },
    ]);
    expect(world.dialed).toHaveLength(1);
    expect(kept.timeoutsMs).toEqual([keptIdleMs, 49_000, keptIdleMs]);
  });

  test.each(['has expired', 'was closed', 'leads to another port'])(
    'does not reuse a stream that %s',
    async (reason) => {
      const { world, send } = dialer();
      const kept = new FakeConnection(receipt(1));
      const fresh = new FakeConnection(receipt(1));
      await send(kept);
      if (reason === 'has expired') world.now += keptIdleMs;
      if (reason === 'was closed') kept.destroy();

      await send(fresh, reason === 'leads to another port' ? { ...remote, port: 1 } : remote);

      expect([kept.written.length, fresh.written.length]).toEqual([1, 1]);
    },
  );

  test.each([
    ['is closed', undefined],
    ['is reset', new ConnectionError('connection reset by peer')],
    ['repeats an old receipt', receipt(1)],
    ['returns garbage', Uint8Array.of(2, 0xc1)],
    ['starts a huge reply', Uint8Array.of(2, 0xdb, 1, 0, 0, 0, ...new Uint8Array(2_000))],
  ])('reports a message, and does not repeat it, if a kept stream %s', async (_, answer) => {
    const { world, send } = dialer();
    const kept = new FakeConnection(receipt(1), answer);
    await send(kept);

    expect(await send(new FakeConnection())).toEqual(expect.any(String));

    expect(world.dialed).toHaveLength(1);
    expect(kept.written).toHaveLength(2);
    expect(kept.ending).toBe('destroyed');
  });

  test.each([
    ['one peer', keptPerPeerLimit, () => remote],
    ['all peers', keptLimit, (count: number) => ({ host: `10.0.1.${count}`, port: 1 })],
  ])('limits the streams that wait for %s, and goes on without receipts', async (_, limit, to) => {
    const { send } = dialer();
    const silent = new FakeConnection();
    for (let count = 0; count < limit; count += 1) void send(silent, to(count));
    await expect.poll(() => silent.written).toHaveLength(limit);
    const extra = new FakeConnection();

    expect(await send(extra, to(limit))).toBeUndefined();

    expect(readWith('accepting', extra.written)).toEqual({ type: 'user', body });
    expect(extra.ending).toBe('finished');
  });
});

describe('the accepting side', () => {
  const message = (sequence?: number) => requestOf(encodeStreamUser(body, sequence));

  test('confirms each message, and waits longer for the next than its sender does', async () => {
    const { accepted, inputs } = setUp();
    const second = message(2);
    const connection = new FakeConnection(
      message(1),
      second.slice(0, 3),
      second.slice(3),
      undefined,
    );

    await accepted.accept(connection);

    expect(inputs).toMatchObject([{ message: { body } }, { message: { body } }]);
    expect(connection.written).toEqual([receipt(1), receipt(2)]);
    const idleMs = keptIdleMs + maxUserStreamMs;
    expect(connection.timeoutsMs).toEqual([idleMs, 5_000, idleMs]);
    expect(connection.ending).toBe('destroyed');
  });

  test('returns to the event loop between the messages of kept streams', async () => {
    const { accepted, inputs } = setUp();
    for (let count = 0; count < 20; count += 1)
      void accepted.accept(new FakeConnection(message(1), message(2)));

    await settled();
    await settled();

    expect(inputs.length).toBeLessThan(25);
    await expect.poll(() => inputs).toHaveLength(40);
  });

  test('takes the message but closes the stream when too many are kept', async () => {
    const { accepted, inputs } = setUp();
    for (let count = 0; count < keptLimit; count += 1)
      void accepted.accept(new FakeConnection(message(1)));
    const extra = new FakeConnection(message(1));

    await accepted.accept(extra);

    expect(inputs).toHaveLength(keptLimit + 1);
    expect(extra).toMatchObject({ written: [], ending: 'destroyed' });
  });

  test('makes room again when kept streams close', async () => {
    const { accepted } = setUp();
    const connections = Array.from(
      { length: keptLimit + 1 },
      () => new FakeConnection(message(1), undefined),
    );

    for (const connection of connections) await accepted.accept(connection);

    expect(connections.at(-1)?.written).toEqual([receipt(1)]);
  });

  test('does not let silent strangers evict a kept stream', async () => {
    const { accepted } = setUp();
    const kept = new FakeConnection(message(1));
    void accepted.accept(kept);
    await settled();

    for (let count = 0; count < 2 * acceptedLimit; count += 1)
      void accepted.accept(new FakeConnection());

    expect(kept.ending).toBe('open');
  });
});
