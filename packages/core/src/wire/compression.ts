import { DecodeError } from './decode-error.js';
import { compressLzw, decompressLzw } from './lzw.js';
import { messageType } from './messages.js';
import { MsgpackReader } from './msgpack-reader.js';
import { MsgpackWriter } from './msgpack-writer.js';
import { bytesView, struct, u8 } from './struct-codec.js';

/** The maximum decompressed size that the latest memberlist accepts (protocol/wire §12). */
export const maxDecompressedBytes = 40 * 1024 * 1024;

/** The ID of LZW, the only supported algorithm. */
const lzw = 0;
/** Up to this size, taking a sample would cost about as much as it can save. */
const unsampledLimitBytes = 8 * 1024;
const sampleBytes = 2 * 1024;
const writer = new MsgpackWriter();

/** Compresses a message. The result includes the type byte and may be longer than the input. */
export function encodeCompressed(message: Uint8Array): Uint8Array {
  writeCompressed(message);
  return writer.finish();
}

/**
 * Like `encodeCompressed`, but returns `undefined` if the result isn't shorter. This runs on every
 * packet, so the result is a view that the next call overwrites.
 */
export function compressedIfShorter(message: Uint8Array): Uint8Array | undefined {
  writeCompressed(message);
  return writer.length < message.length ? writer.view() : undefined;
}

/**
 * Whether a message is worth compressing, judging by its last bytes. Compressing data that is
 * already compressed, such as a batch of a release, is slow and makes it a third longer.
 */
export function isCompressible(message: Uint8Array): boolean {
  if (message.length <= unsampledLimitBytes) return true;
  return compressLzw(message.subarray(-sampleBytes)).length < sampleBytes;
}

function writeCompressed(message: Uint8Array): void {
  writer.reset();
  writer.byte(messageType.compressed).mapHeader(2);
  writer.key('Algo').uint(lzw).key('Buf').bytes(compressLzw(message));
}

const compressed = struct({
  algorithm: ['Algo', u8],
  packed: ['Buf', bytesView],
});

/**
 * Decompresses a message. `body` excludes the type byte. Throws a DecodeError if it is malformed,
 * uses an unknown algorithm, or expands to more than `maxBytes`.
 */
export function decodeCompressed(body: Uint8Array, maxBytes: number): Uint8Array {
  const { algorithm, packed } = compressed.read(new MsgpackReader(body));
  if (algorithm !== lzw) {
    throw new DecodeError('BAD_COMPRESSION', `unknown compression algorithm ${algorithm}`);
  }
  if (packed === undefined) {
    throw new DecodeError('BAD_COMPRESSION', 'compressed message without content');
  }
  return decompressLzw(packed, maxBytes);
}
