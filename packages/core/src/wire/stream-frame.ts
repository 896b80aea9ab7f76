import { DecodeError } from './decode-error.js';
import { lengthOf, openSealed, sealedPieces, sealInto, sealOverheadBytes } from './encryption.js';
import type { Keyring } from './keyring.js';
import { labelBytes } from './label.js';
import { messageType } from './messages.js';

/**
 * The largest encrypted frame, and the largest user message, that memberlist accepts on a stream
 * (protocol/wire §12).
 */
export const maxStreamPayloadBytes = 20 * 1024 * 1024;

/** The length of a frame follows its type byte. */
export const frameLengthBytes = 4;
export const frameHeaderBytes = 1 + frameLengthBytes;

/**
 * Encrypts the parts of a message and yields the pieces of a frame (protocol/wire §8.4). The label
 * is authenticated in both directions, although it is only sent in one. Throws a RangeError if the
 * frame exceeds Serf's limit.
 */
export function* framePieces(
  parts: readonly Uint8Array[],
  keyring: Keyring,
  label: string,
): Generator<Uint8Array> {
  const payloadBytes = lengthOf(parts) + sealOverheadBytes;
  if (payloadBytes > maxStreamPayloadBytes) {
    throw new RangeError(
      `frame too large: ${payloadBytes} bytes, more than ${maxStreamPayloadBytes}`,
    );
  }
  const aad = authenticated(payloadBytes, label);
  yield aad.subarray(0, frameHeaderBytes);
  yield* sealedPieces(parts, keyring, aad);
}

/** Like `framePieces`, but returns one buffer, which is faster for a small message. */
export function sealedFrame(content: Uint8Array, keyring: Keyring, label: string): Uint8Array {
  const payloadBytes = content.length + sealOverheadBytes;
  const frame = frameHeader(messageType.encrypted, payloadBytes, payloadBytes);
  sealInto(frame, frameHeaderBytes, content, keyring, authenticated(payloadBytes, label));
  return frame;
}

/** Returns the type and the length of a frame, followed by room for `spareBytes`. */
export function frameHeader(type: number, length: number, spareBytes: number): Uint8Array {
  const bytes = new Uint8Array(frameHeaderBytes + spareBytes);
  bytes[0] = type;
  for (let index = 0; index < frameLengthBytes; index += 1)
    bytes[frameLengthBytes - index] = length >>> (8 * index);
  return bytes;
}

/** Reads the declared length of a frame. Throws TOO_LARGE. */
export function frameLength(bytes: Uint8Array): number {
  const { buffer, byteOffset, length } = bytes;
  const announced = new DataView(buffer, byteOffset, length).getUint32(0);
  if (announced > maxStreamPayloadBytes) {
    throw new DecodeError('TOO_LARGE', `remote node state is larger than limit (${announced})`);
  }
  return announced;
}

/** Decrypts the payload of a frame. Throws WRONG_KEY or BAD_ENCRYPTION. */
export function openFrame(payload: Uint8Array, keyring: Keyring, label: string): Uint8Array {
  return openSealed(payload, keyring, authenticated(payload.length, label));
}

/** Builds the additional authenticated data, which is the frame header followed by the label. */
function authenticated(payloadBytes: number, label: string): Uint8Array {
  const name = labelBytes(label);
  const bytes = frameHeader(messageType.encrypted, payloadBytes, name.length);
  bytes.set(name, frameHeaderBytes);
  return bytes;
}
