import { DecodeError } from './decode-error.js';
import { messageType } from './messages.js';

/** The part count is a single byte (protocol/wire §5). */
const maxCompoundParts = 255;
const maxCompoundPartBytes = 0xffff;

/**
 * Joins several messages into one. Throws a RangeError if there are too many parts or one is too
 * long. Empty parts are also rejected, because they crash old agents (protocol/wire §16).
 */
export function encodeCompound(parts: readonly Uint8Array[]): Uint8Array {
  const count = parts.length;
  if (count < 1 || count > maxCompoundParts)
    throw new RangeError(`a compound message cannot have ${count} parts`);
  let size = 2 + 2 * count;
  for (const part of parts) {
    if (part.length < 1 || part.length > maxCompoundPartBytes) {
      throw new RangeError(`a compound part cannot be ${part.length} bytes long`);
    }
    size += part.length;
  }
  const compound = new Uint8Array(size);
  compound[0] = messageType.compound;
  compound[1] = count;
  let lengthAt = 2;
  let partAt = 2 + 2 * count;
  for (const part of parts) {
    compound[lengthAt] = part.length >> 8;
    compound[lengthAt + 1] = part.length & 0xff;
    compound.set(part, partAt);
    lengthAt += 2;
    partAt += part.length;
  }
  return compound;
}

/**
 * Calls `take` with a view of each part of a compound, including its type byte. Empty parts are
 * skipped. If the compound is truncated, the complete parts are still delivered and the error is
 * returned. Throws BAD_COMPOUND if the length table itself is incomplete.
 */
export function decodeCompound(
  compound: Uint8Array,
  take: (part: Uint8Array) => void,
): DecodeError | undefined {
  const count = compound[1];
  if (count === undefined)
    throw new DecodeError('BAD_COMPOUND', 'truncated compound: missing part count');
  let partAt = 2 + 2 * count;
  if (partAt > compound.length) {
    throw new DecodeError('BAD_COMPOUND', `truncated compound: expected ${count} part lengths`);
  }
  for (let index = 0; index < count; index += 1) {
    const lengthAt = 2 + 2 * index;
    const length = ((compound[lengthAt] as number) << 8) | (compound[lengthAt + 1] as number);
    if (partAt + length > compound.length) {
      return new DecodeError(
        'BAD_COMPOUND',
        `truncated compound: ${index} of ${count} parts are complete`,
      );
    }
    if (length > 0) take(compound.subarray(partAt, partAt + length));
    partAt += length;
  }
  return undefined;
}
