import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { encodeMessage } from '../../src/wire/message-codec.js';
import type { PushPullNode } from '../../src/wire/messages.js';
import { encodePushPull } from '../../src/wire/push-pull.js';
import {
  encodeErrorReply,
  encodeStreamUser,
  StreamDecodeError,
  StreamDecoder,
  sealStream,
  streamPieces,
  streamUserParts,
} from '../../src/wire/stream.js';
import { serfVersions } from '../../src/wire/versions.js';
import { cpuRatio } from '../cpu-time.js';
import { pushPullState } from './arbitrary-messages.js';
import { encryptedSeal, fromHex, plainSeal, toHex } from './vectors.js';

const ping = {
  type: 'ping',
  sequence: 7,
  node: 'a',
  sourceAddress: undefined,
  sourcePort: 0,
  sourceNode: '',
} as const;
const seals = [true, false].flatMap((compression) =>
  ['', 'prod'].flatMap((label) =>
    [undefined, encryptedSeal.keyring].map((keyring) => ({
      ...plainSeal,
      compression,
      label,
      keyring,
    })),
  ),
);

/** Feeds `bytes` to the decoder in `size`-byte chunks and returns the first message. */
function feed(decoder: StreamDecoder, bytes: Uint8Array, size: number) {
  for (let at = 0; at < bytes.length; at += size) {
    const message = decoder.push(bytes.slice(at, at + size));
    if (message !== undefined) return message;
  }
  return undefined;
}

function failureOf(work: () => unknown): Pick<StreamDecodeError, 'code' | 'replyDue'> | undefined {
  try {
    work();
  } catch (error) {
    if (!(error instanceof StreamDecodeError)) throw error;
    return { code: error.code, replyDue: error.replyDue };
  }
  return undefined;
}

test('a push/pull is decoded with every combination of layers, in both directions, for any chunk size', async () => {
  await fc.assert(
    fc.property(
      pushPullState,
      fc.constantFrom(...seals),
      fc.integer({ min: 1, max: 3_000 }),
      (state, seal, size) => {
        const message = encodePushPull(state);
        const request = sealStream(message, seal, 'dialed');
        const answer = sealStream(message, seal, 'accepted');

        expect(feed(new StreamDecoder(seal, 'accepting'), request, size)).toEqual({
          type: 'pushPull',
          state,
        });
        expect(feed(new StreamDecoder(seal, 'dialing'), answer, size)).toEqual({
          type: 'pushPull',
          state,
        });
      },
    ),
  );
});

test.each(seals)('a large message is decoded from its pieces: %#', (seal) => {
  const body = Uint8Array.from({ length: 600_000 }, (_, index) => index % 251);
  const decoder = new StreamDecoder(seal, 'accepting');

  const pieces = streamPieces(streamUserParts(body.slice()), seal, 'dialed');
  const message = Array.from(pieces, (piece) => decoder.push(piece)).at(-1);

  expect(message?.type === 'user' && Buffer.compare(message.body, body)).toBe(0);
});

test('a large message is compressed only if that makes it shorter', () => {
  const seal = { ...plainSeal, compression: true };
  const text = encodeStreamUser(Buffer.from('{"status":"alive"},'.repeat(5_000)));
  const packed = encodeStreamUser(Buffer.concat([Buffer.alloc(4_000), randomBytes(90_000)]));

  expect(sealStream(text, seal, 'dialed').length).toBeLessThan(text.length / 2);
  expect(Buffer.compare(sealStream(packed, seal, 'dialed'), packed)).toBe(0);
});

test('only the request carries the label', () => {
  const seal = { ...plainSeal, label: 'prod' };

  expect(toHex(sealStream(encodeMessage(ping), seal, 'dialed'))).toMatch(/^f40470726f64/);
  expect(toHex(sealStream(encodeMessage(ping), seal, 'accepted'))).toMatch(/^00/);
});

test('a response with a different label cannot be decrypted', () => {
  const seal = { ...encryptedSeal, label: 'one' };
  const answer = sealStream(
    encodeMessage({ type: 'ack', sequence: 7, payload: undefined }),
    seal,
    'accepted',
  );

  const reading = () => new StreamDecoder({ ...seal, label: 'two' }, 'dialing').push(answer);
  expect(failureOf(reading)).toEqual({ code: 'WRONG_KEY', replyDue: false });
});

test('each side accepts only the messages that it expects', () => {
  const user = encodeStreamUser(fromHex('616263'));
  const error = encodeErrorReply('no');
  const ack = encodeMessage({ type: 'ack', sequence: 7, payload: undefined });

  expect(new StreamDecoder(plainSeal, 'accepting').push(user)).toMatchObject({ type: 'user' });
  expect(new StreamDecoder(plainSeal, 'accepting').push(encodeMessage(ping))).toMatchObject({
    type: 'ping',
  });
  expect(new StreamDecoder(plainSeal, 'dialing').push(ack)).toMatchObject({ type: 'ack' });
  expect(new StreamDecoder(plainSeal, 'dialing').push(error)).toEqual({
    type: 'error',
    error: 'no',
  });
  for (const [role, bytes] of [
    ['accepting', ack],
    ['accepting', error],
    ['dialing', user],
    ['dialing', encodeMessage(ping)],
  ] as const) {
    expect(failureOf(() => new StreamDecoder(plainSeal, role).push(bytes))).toEqual({
      code: 'UNKNOWN_TYPE',
      replyDue: false,
    });
  }
});

test('bytes after a message are ignored', () => {
  const decoder = new StreamDecoder(plainSeal, 'accepting');

  expect(decoder.push(Uint8Array.of(...encodeMessage(ping), 1, 2, 3))).toMatchObject({
    type: 'ping',
  });
  expect(decoder.push(fromHex('ffffff'))).toBeUndefined();
  expect(decoder.end()).toBe('complete');
});

test('closing a stream reports whether anything had arrived', () => {
  const decoder = new StreamDecoder(plainSeal, 'accepting');

  expect(decoder.end()).toBe('empty');
  const begun = new StreamDecoder(plainSeal, 'accepting');
  begun.push(encodeMessage(ping).slice(0, 5));
  expect(begun.end()).toBe('truncated');
});

describe('an error reply', () => {
  const request = encodeMessage(ping);

  test('is never sent by the dialing side', () => {
    expect(failureOf(() => new StreamDecoder(encryptedSeal, 'dialing').push(request))).toEqual({
      code: 'NOT_ENCRYPTED',
      replyDue: false,
    });
  });

  test('is sent only once, because a decoder stops at its first error', () => {
    const decoder = new StreamDecoder(encryptedSeal, 'accepting');

    expect(failureOf(() => decoder.push(request))).toBeDefined();
    expect(decoder.push(request)).toBeUndefined();
    expect(decoder.end()).toBe('truncated');
  });
});

test('plaintext is accepted while encryption is being rolled out', () => {
  const lenient = { ...encryptedSeal, verifyIncoming: false };

  expect(new StreamDecoder(lenient, 'accepting').push(encodeMessage(ping))).toEqual({
    type: 'ping',
    ping,
  });
});

test('a user message or frame above the limit is not sent', () => {
  const tooLarge = new Uint8Array(20 * 1024 * 1024 + 1);

  expect(() => encodeStreamUser(tooLarge)).toThrow(RangeError);
  expect(() => sealStream(tooLarge, encryptedSeal, 'dialed')).toThrow(RangeError);
});

test('a large push/pull takes the same time for chunks of any size', async () => {
  const node = (index: number): PushPullNode => ({
    name: `node-${index}`,
    address: fromHex('7f000001'),
    port: 7946,
    meta: fromHex('ff81a4726f6c65a3776562'),
    incarnation: index,
    state: 'alive',
    versions: serfVersions(5),
  });
  const bytes = encodePushPull({
    join: true,
    nodes: Array.from({ length: 10_000 }, (_, index) => node(index)),
    userState: new Uint8Array(100_000),
  });
  const decodeIn = (size: number) => () => {
    expect(feed(new StreamDecoder(plainSeal, 'accepting'), bytes, size)).toMatchObject({
      type: 'pushPull',
    });
  };

  expect(await cpuRatio(decodeIn(100), decodeIn(65_536))).toBeLessThan(10);
});
