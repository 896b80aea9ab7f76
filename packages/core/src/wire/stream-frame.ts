import { DecodeError } from './decode-error.js';
import { lengthOf, openSealed, sealedPieces, sealOverheadBytes } from './encryption.js';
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
const headerBytes = 1 + frameLengthBytes;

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
  yield aad.subarray(0, headerBytes);
  yield* sealedPieces(parts, keyring, aad);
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
  const bytes = new Uint8Array(headerBytes + name.length);
  bytes[0] = messageType.encrypted;
  new DataView(bytes.buffer).setUint32(1, payloadBytes);
  bytes.set(name, headerBytes);
  return bytes;
}
