import { encodeCompressed } from './compression.js';
import { lengthOf } from './encryption.js';
import { labelHeader } from './label.js';
import { messageType } from './messages.js';
import { MsgpackWriter } from './msgpack-writer.js';
import { isSealing, type PacketSeal } from './packet.js';
import { framePieces, maxStreamPayloadBytes } from './stream-frame.js';

export type { StreamMessage } from './stream-body.js';
export { StreamDecodeError, StreamDecoder } from './stream-decoder.js';

const writer = new MsgpackWriter();

/**
 * Wraps a message, type byte first, for a stream (protocol/wire §10.1): with compression if it is on, with encryption,
 * and with the label on a dialled stream. The answer on an accepted stream has no label. Raises RangeError if the
 * message is too large for Serf.
 */
export function sealStream(
  message: Uint8Array,
  seal: PacketSeal,
  direction: 'dialled' | 'accepted',
): Uint8Array {
  const content = seal.compression ? encodeCompressed(message) : message;
  return joined([...streamPieces([content], seal, direction)]);
}

/** As `sealStream`, without compression, and without a copy of the whole message. The pieces may be the given parts. */
export function* streamPieces(
  parts: readonly Uint8Array[],
  seal: PacketSeal,
  direction: 'dialled' | 'accepted',
): Generator<Uint8Array> {
  if (direction === 'dialled' && seal.label !== '') yield labelHeader(seal.label);
  yield* isSealing(seal) ? framePieces(parts, seal.keyring, seal.label) : parts;
}

/** The reply to a stream that could not be read. */
export function encodeErrorReply(text: string): Uint8Array {
  writer.reset();
  return writer.byte(messageType.error).mapHeader(1).key('Error').text(text).finish();
}

/**
 * Encodes a message of the Serf layer for a stream; `body` does not include memberlist's type byte. Raises RangeError
 * if it is too large for Serf.
 */
export function encodeStreamUser(body: Uint8Array): Uint8Array {
  return joined(streamUserParts(body));
}

/** The same message as a header and `body` itself. */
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

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(lengthOf(parts));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
