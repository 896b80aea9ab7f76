import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Keyring } from '../../src/wire/keyring.js';
import type { PacketSeal } from '../../src/wire/packet.js';
import { encodeFrame, FrameDecoder } from '../../src/wire/pipeline-frames.js';
import { frameMessageLimit, type PipelineMessage } from '../../src/wire/pipeline-messages.js';
import { joined, StreamDecoder, sealHello } from '../../src/wire/stream.js';
import { encryptedSeal, plainSeal } from './vectors.js';

const seals = [plainSeal, { ...encryptedSeal, compression: true, label: 'blue' }];
const ack = { type: 'ack', receivedBytes: 7 } as const;
const frameOf = (messages: readonly PipelineMessage[], seal: PacketSeal = plainSeal) =>
  joined([...encodeFrame(messages, seal).pieces]);
const messagesOf = (decoder: FrameDecoder, chunk: Uint8Array) =>
  decoder.push(chunk).flatMap(({ messages }) => messages);
const plainFrame = (...content: number[]) => Uint8Array.of(64, 0, 0, 0, content.length, ...content);

const id = fc.maxSafeNat();
const payload = fc.option(fc.uint8Array(), { nil: undefined });
const message: fc.Arbitrary<PipelineMessage> = fc.oneof(
  fc.record({
    type: fc.constant('serf'),
    payload: fc.uint8Array({ maxLength: 3_000, size: 'max', max: 2 }),
  }),
  fc.record({
    type: fc.constant('call'),
    id,
    name: fc.string(),
    timeoutMs: id,
    limit: fc.option(id, { nil: undefined }),
    trace: fc.option(fc.string(), { nil: undefined }),
    payload,
  }),
  fc.record({ type: fc.constant('item'), id, index: id, payload }),
  fc.record({ type: fc.constant('end'), id, index: id }),
  fc.record({ type: fc.constant('pull'), id, limit: id }),
  fc.record({ type: fc.constant('cancel'), id, isExpired: fc.boolean() }),
  fc.record({ type: fc.constantFrom('ask', 'wanted'), id }),
  fc.record({ type: fc.constant('reply'), id, outcome: fc.constantFrom('ok', 'REFUSED'), payload }),
  fc.record({ type: fc.constant('ack'), receivedBytes: id }),
  fc.record({ type: fc.constant('goodbye'), reason: fc.string() }),
);

test.each(seals)('a hello and its frames are decoded from chunks of any size: %#', async (seal) => {
  const address = Uint8Array.of(10, 0, 0, 1);
  const hello = { version: 1, node: 'b', from: 'a', address, port: 7, isWatch: false };
  const frames = fc.array(fc.array(message, { minLength: 1, maxLength: 4 }), { maxLength: 4 });
  await fc.assert(
    fc.property(frames, fc.integer({ min: 1, max: 900 }), (sent, chunkBytes) => {
      const bytes = joined([sealHello(hello, seal), ...sent.map((each) => frameOf(each, seal))]);
      const first = new StreamDecoder(seal, 'accepting');
      const rest = new FrameDecoder(seal);
      const received: unknown[] = [];
      for (let at = 0; at < bytes.length; at += chunkBytes) {
        const chunk = bytes.slice(at, at + chunkBytes);
        const opening = received.length === 0 ? first.push(chunk) : undefined;
        if (opening !== undefined) received.push(opening, ...messagesOf(rest, first.trailing));
        else if (received.length > 0) received.push(...messagesOf(rest, chunk));
      }
      expect(received).toEqual([{ type: 'hello', hello }, ...sent.flat()]);
    }),
  );
});

test.each(seals)('a large payload survives the frames that follow it: %#', (seal) => {
  const large = Uint8Array.from({ length: 600_000 }, (_, index) => index % 251);
  const frame = encodeFrame([ack, { type: 'reply', id: 1, outcome: 'ok', payload: large }], seal);
  const bytes = joined([...frame.pieces, frameOf([ack], seal)]);
  const decoder = new FrameDecoder(seal);

  const received = [bytes.slice(0, 9), bytes.slice(9, 300_000), bytes.slice(300_000)].flatMap(
    (chunk) => messagesOf(decoder, chunk),
  );

  expect(frame.length).toBe(bytes.length - frameOf([ack], seal).length);
  expect(received.map(({ type }) => type)).toEqual(['ack', 'reply', 'ack']);
  expect(
    received[1]?.type === 'reply' && Buffer.from(large).equals(received[1].payload as Uint8Array),
  ).toBe(true);
});

test('Serf messages are compressed if compression is on', () => {
  const text = { type: 'serf', payload: Buffer.from('{"status":"alive"},'.repeat(500)) } as const;

  expect(frameOf([text], { ...plainSeal, compression: true }).length).toBeLessThan(2_000);
  expect(frameOf([text]).length).toBeGreaterThan(9_500);
});

test('a removed key stops working with the next frame', () => {
  const [oldKey, newKey] = [1, 2].map((byte) => new Uint8Array(16).fill(byte));
  const sealWith = (key?: Uint8Array) => ({ ...encryptedSeal, keyring: new Keyring([], key) });
  const own = sealWith(oldKey);
  const decoder = new FrameDecoder(own);
  expect(messagesOf(decoder, frameOf([ack], sealWith(oldKey)))).toEqual([ack]);

  own.keyring.replace([newKey as Uint8Array]);

  expect(messagesOf(decoder, frameOf([ack], sealWith(newKey)))).toEqual([ack]);
  expect(() => decoder.push(frameOf([ack], sealWith(oldKey)))).toThrow('no installed key');
});

test('messages and fields from later versions are skipped', () => {
  const unknown = [99, 0x81, 0xa1, 0x58, 1, 2, 7, 7];
  const ackWithField = [68, 0x81, 0xa1, 0x58, 1, 0xc0];

  expect(messagesOf(new FrameDecoder(plainSeal), plainFrame(...unknown, ...ackWithField))).toEqual([
    { type: 'ack', receivedBytes: 0 },
  ]);
});

const oversized = {
  type: 'call',
  id: 1,
  name: 'a',
  timeoutMs: 1,
  limit: 0,
  trace: undefined,
  payload: new Uint8Array(60_000),
} as const;

test.each([
  [
    'TOO_LARGE',
    plainSeal,
    frameOf([{ ...oversized, payload: undefined, trace: 'x'.repeat(8_193) }]),
  ],
  ['NOT_ENCRYPTED', encryptedSeal, frameOf([ack])],
  ['NO_KEYRING', plainSeal, frameOf([ack], encryptedSeal)],
  ['WRONG_KEY', { ...encryptedSeal, label: 'other' }, frameOf([ack], encryptedSeal)],
  ['UNKNOWN_TYPE', plainSeal, plainFrame(6, 0x80, 0xc0)],
  ['TRUNCATED', plainSeal, plainFrame(64, 0x80, 9, 1)],
  ['TOO_LARGE', plainSeal, Uint8Array.of(64, 0xff, 0, 0, 0)],
  ['TOO_LARGE', plainSeal, frameOf([oversized])],
  ['TOO_LARGE', plainSeal, frameOf(Array(frameMessageLimit + 1).fill(ack))],
])('a frame is rejected with %s: %#', (code, seal, bytes) => {
  expect(() => new FrameDecoder(seal).push(bytes)).toThrow(expect.objectContaining({ code }));
});
