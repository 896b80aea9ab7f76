import { encodeCompressed, isCompressible } from './compression.js';
import { lengthOf } from './encryption.js';
import { labelHeader } from './label.js';
import { messageType } from './messages.js';
import { MsgpackWriter } from './msgpack-writer.js';
import { isSealing, type PacketSeal } from './packet.js';
import { type Hello, hello } from './pipeline-messages.js';
import { framePieces, maxStreamPayloadBytes } from './stream-frame.js';

export type { StreamMessage } from './stream-body.js';
export { StreamDecodeError, StreamDecoder } from './stream-decoder.js';

const writer = new MsgpackWriter();

/**
 * Wraps a message (including its type byte) for a stream, applying compression and encryption if
 * they are enabled (protocol/wire §10.1). A large message that wouldn't shrink is not compressed.
 * Only the dialing side sends the label.
 *
 * @throws {RangeError} If the message exceeds Serf's size limit.
 */
export function sealStream(
  message: Uint8Array,
  seal: PacketSeal,
  direction: 'dialed' | 'accepted',
): Uint8Array {
  const content = seal.compression && isCompressible(message) ? encodeCompressed(message) : message;
  return joined([...streamPieces([content], seal, direction)]);
}

/**
 * Like `sealStream`, but without compression and without copying the whole message. It may yield
 * the input parts themselves.
 */
export function* streamPieces(
  parts: readonly Uint8Array[],
  seal: PacketSeal,
  direction: 'dialed' | 'accepted',
): Generator<Uint8Array> {
  if (direction === 'dialed' && seal.label !== '') yield labelHeader(seal.label);
  yield* isSealing(seal) ? framePieces(parts, seal.keyring, seal.label) : parts;
}

/** Encodes the error reply for a stream that couldn't be decoded. */
export function encodeErrorReply(text: string): Uint8Array {
  writer.reset();
  return writer.byte(messageType.error).mapHeader(1).key('Error').text(text).finish();
}

/**
 * Encodes a Serf message for a stream. `body` excludes memberlist's type byte.
 *
 * @throws {RangeError} If the message exceeds Serf's size limit.
 */
export function encodeStreamUser(body: Uint8Array): Uint8Array {
  return joined(streamUserParts(body));
}

/** Like `encodeStreamUser`, but returns the header and `body` separately to avoid a copy. */
export function streamUserParts(body: Uint8Array): readonly Uint8Array[] {
  if (body.length > maxStreamPayloadBytes) {
    throw new RangeError(
      `user message too large: ${body.length} bytes, more than ${maxStreamPayloadBytes}`,
    );
  }
  writer.reset();
  writer.byte(messageType.user).mapHeader(1).key('UserMsgLen').int(body.length);
  return [writer.finish(), body];
}

/** Encodes and seals the message that opens a pipeline (protocol/wire §10.5). */
export function sealHello(fields: Hello, seal: PacketSeal): Uint8Array {
  writer.reset();
  hello.write(writer.byte(messageType.user).mapHeader(2).key('Pipeline'), fields);
  writer.key('UserMsgLen').int(0);
  return joined([...streamPieces([writer.finish()], seal, 'dialed')]);
}

export function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(lengthOf(parts));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
