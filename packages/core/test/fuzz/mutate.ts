import type { Random } from '../../src/swim/random.js';

/** Numeric boundary values and msgpack type bytes. */
const special = Uint8Array.from([
  0x00, 0x01, 0x7f, 0x80, 0x81, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0, 0xc1, 0xc3, 0xc4, 0xc6, 0xca,
  0xcb, 0xcc, 0xcf, 0xd3, 0xd9, 0xdb, 0xdc, 0xdd, 0xde, 0xdf, 0xff,
]);

/** Maximum input length. Longer inputs are slow and find few additional bugs. */
const longestBytes = 4_096;

/** A mutation: the number of bytes to replace, and the replacement. */
type Change = readonly [length: number, by: Uint8Array];

const changes: readonly ((bytes: Uint8Array, other: Uint8Array, random: Random) => Change)[] = [
  (_bytes, _other, random) => [1, randomBytes(1, random)],
  (_bytes, _other, random) => [1, specialBytes(1, random)],
  // Overwrite a length or another four-byte number.
  (_bytes, _other, random) => [4, specialBytes(4, random)],
  (_bytes, _other, random) => [0, randomBytes(below(16, random), random)],
  (_bytes, _other, random) => [below(32, random), new Uint8Array(0)],
  (bytes) => [bytes.length, new Uint8Array(0)],
  (bytes, _other, random) => [0, pieceOf(bytes, random)],
  (_bytes, other, random) => [0, pieceOf(other, random)],
  (_bytes, other, random) => {
    const piece = pieceOf(other, random);
    return [piece.length, piece];
  },
];

/** Mutates an input in one to four places, possibly splicing in pieces of `other`. */
export function mutate(input: Uint8Array, other: Uint8Array, random: Random): Uint8Array {
  let bytes = input;
  for (let left = 1 + below(4, random); left > 0; left -= 1) {
    const change = changes[below(changes.length, random)] as (typeof changes)[number];
    const [length, by] = change(bytes, other, random);
    bytes = replaced(bytes, below(bytes.length + 1, random), length, by);
  }
  return bytes.slice(0, longestBytes);
}

/**
 * Generates random bytes. Half of the inputs start with a valid type byte, so that they reach a
 * decoder.
 */
export function randomInput(random: Random): Uint8Array {
  const bytes = randomBytes(1 + below(200, random), random);
  if (random() < 0.5) bytes[0] = below(14, random);
  return bytes;
}

/** Returns a random integer from 0 to `limit` − 1. */
export function below(limit: number, random: Random): number {
  return Math.floor(random() * limit);
}

function replaced(bytes: Uint8Array, at: number, length: number, by: Uint8Array): Uint8Array {
  const rest = bytes.subarray(at + length);
  const result = new Uint8Array(at + by.length + rest.length);
  result.set(bytes.subarray(0, at));
  result.set(by, at);
  result.set(rest, at + by.length);
  return result;
}

function pieceOf(bytes: Uint8Array, random: Random): Uint8Array {
  const start = below(bytes.length, random);
  return bytes.subarray(start, start + 1 + below(64, random));
}

function randomBytes(length: number, random: Random): Uint8Array {
  return Uint8Array.from({ length }, () => below(256, random));
}

function specialBytes(length: number, random: Random): Uint8Array {
  return Uint8Array.from({ length }, () => special[below(special.length, random)] as number);
}
