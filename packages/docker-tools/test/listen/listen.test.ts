import {
  encodeFrame,
  encodeMessage,
  encodePushPull,
  Keyring,
  type PipelineMessage,
  sealHello,
  sealPacket,
  sealStream,
} from '@tserf/core/pure';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CaptureReader, captureHeader } from '../../src/listen/capture-reader.js';
import { gossipText, readGossip } from '../../src/listen/gossip.js';
import { GossipStreams } from '../../src/listen/gossip-streams.js';
import { readPacket } from '../../src/listen/packet.js';

const seal = {
  compression: true,
  keyring: undefined,
  label: '',
  verifyIncoming: false,
  verifyOutgoing: false,
};

const suspect = { type: 'suspect', incarnation: 1, node: 'b', from: 'a' } as const;
const nack = { type: 'nack', sequence: 7 } as const;

/** Builds a padded frame with a UDP packet from 10.1.0.2:7946 to 10.1.0.3:7946. */
function frameOf(payload: Uint8Array): Buffer {
  const head = Buffer.alloc(42);
  head.writeUInt16BE(0x0800, 12);
  head[14] = 0x45;
  head.writeUInt16BE(28 + payload.length, 16);
  head[23] = 17;
  head.set([10, 1, 0, 2, 10, 1, 0, 3], 26);
  head.writeUInt16BE(7946, 34);
  head.writeUInt16BE(7946, 36);
  return Buffer.concat([head, payload, Buffer.alloc(3)]);
}

function captureOf(frame: Uint8Array): Buffer {
  const head = Buffer.alloc(16);
  head.writeUInt32LE(1_500_000_000, 0);
  head.writeUInt32LE(250_000, 4);
  head.writeUInt32LE(frame.length, 8);
  head.writeUInt32LE(frame.length, 12);
  return Buffer.concat([captureHeader(), head, frame]);
}

test('parses a captured packet that arrives in chunks, and its messages', () => {
  const payload = sealPacket([suspect, nack].map(encodeMessage), true, seal);
  const reader = new CaptureReader();
  const capture = captureOf(frameOf(payload));

  const frames = [...capture].flatMap((byte) => reader.read(Uint8Array.of(byte)));

  expect(frames.map(({ time }) => time.toISOString())).toEqual(['2017-07-14T02:40:00.250Z']);
  const { bytes, record } = frames[0] ?? { bytes: new Uint8Array(), record: new Uint8Array() };
  expect(Buffer.concat([captureHeader(), record])).toEqual(capture);
  const packet = readPacket(bytes);
  expect(packet).toMatchObject({ protocol: 'udp', from: '10.1.0.2:7946', to: '10.1.0.3:7946' });
  expect(readGossip(packet.payload).map(gossipText)).toEqual([
    'suspect b (incarnation 1) from a',
    'nack #7',
  ]);
});

test('decodes encrypted gossip only with its key, regardless of the cluster label', () => {
  const keyring = new Keyring([], new Uint8Array(16).fill(1));
  const encrypted = { ...seal, keyring, label: 'lab', verifyOutgoing: true };
  const payload = sealPacket([encodeMessage(nack)], false, encrypted);

  expect(readGossip(payload)).toEqual([{ type: 'unreadable' }]);
  expect(readGossip(payload, new Keyring([], new Uint8Array(16)))).toEqual([
    { type: 'unreadable' },
  ]);
  expect(readGossip(payload, keyring)).toEqual([nack]);
});

test('decodes a TCP push/pull, even across several packets', () => {
  const keyring = new Keyring([], new Uint8Array(16).fill(1));
  const state = encodePushPull({ join: true, nodes: [], userState: new Uint8Array(3_000) });
  const stream = sealStream(state, { ...seal, keyring, verifyOutgoing: true }, 'dialed');
  const streams = new GossipStreams(keyring);
  const send = (payload: Uint8Array) =>
    streams.read({ protocol: 'tcp', from: '10.1.0.2:40000', to: '10.1.0.3:7946', payload }, 7946);

  expect(send(new Uint8Array())).toEqual([]);
  expect(send(stream.subarray(0, 20))).toEqual([]);
  expect(send(stream.subarray(20)).map(gossipText)).toEqual(['push-pull (members: 0)']);
  expect(send(stream).map(gossipText)).toEqual(['push-pull (members: 0)']);
  expect(
    new GossipStreams().read({ protocol: 'tcp', from: 'a:1', to: 'b:7946', payload: stream }, 7946),
  ).toEqual([{ type: 'unreadable' }]);
});

test('decodes both directions of a pipeline, also if its hello was not captured', () => {
  const keyring = new Keyring([], new Uint8Array(16).fill(1));
  const sealed = { ...seal, keyring, verifyOutgoing: true };
  const frame = (message: PipelineMessage) => [...encodeFrame([message], sealed).pieces];
  const peer = { from: 'a', address: Uint8Array.of(10, 1, 0, 2), port: 7946 };
  const hello = sealHello({ ...peer, version: 1, node: 'b', isWatch: false }, sealed);
  const call = frame({
    type: 'call',
    id: 1,
    name: 'get',
    timeoutMs: 5,
    limit: 0,
    trace: undefined,
    payload: undefined,
  });
  const streams = new GossipStreams(keyring);
  const send = (from: string, to: string, ...parts: Uint8Array[]) =>
    streams
      .read({ protocol: 'tcp', from, to, payload: Buffer.concat(parts) }, 7946)
      .map(gossipText);

  expect(send('a:1', 'b:7946', hello, ...call)).toEqual(['pipeline b from a', 'request get']);
  expect(send('b:7946', 'a:1', ...frame({ type: 'goodbye', reason: '' }))).toEqual(['goodbye']);
  expect(send('a:2', 'b:7946', ...call)).toEqual(['request get']);
});

test('one unreadable message does not hide the others', () => {
  const payload = sealPacket([Uint8Array.of(99), encodeMessage(nack)], false, seal);

  expect(readGossip(payload)).toEqual([{ type: 'unreadable' }, nack]);
});

test('a non-IPv4 frame reports MAC addresses', () => {
  const arp = Buffer.from('ffffffffffff0242ac1200020806', 'hex');

  expect(readPacket(arp)).toMatchObject({
    protocol: 'arp',
    from: '02:42:ac:12:00:02',
    to: 'ff:ff:ff:ff:ff:ff',
  });
});

test('rejects input that is not a capture, and frames of impossible length', () => {
  expect(() => new CaptureReader().read(Buffer.alloc(24))).toThrow('not a tcpdump capture');
  const damaged = captureOf(frameOf(new Uint8Array()));
  damaged.writeUInt32LE(2 ** 31, 32);
  expect(() => new CaptureReader().read(damaged)).toThrow('corrupt capture');
});

test('handles arbitrary bytes in a frame or gossip packet without crashing', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      readPacket(bytes);
      const frame = frameOf(bytes);
      frame.set(bytes.subarray(0, 3), 14);
      readPacket(frame);
      readGossip(bytes).map(gossipText);
    }),
  );
});
