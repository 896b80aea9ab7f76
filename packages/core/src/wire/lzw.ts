import { DecodeError } from './decode-error.js';

/*
 * LZW as in GIF and Go's compress/lzw: variable width, lowest bits first, 8-bit literals
 * (protocol/wire §6).
 */

const clearCode = 256;
const endCode = 257;
const firstWidth = 9;
const maxWidth = 12;
/** The encoder restarts instead of assigning this code, so 4095 is never used. */
const lastCode = 4095;

/*
 * The encoder's table is a hash map from (code, byte) to code. Each entry is stamped with the run
 * that created it. Entries from earlier runs count as free, so the table doesn't have to be cleared
 * for every packet.
 */
const tableBits = 14;
const tableMask = (1 << tableBits) - 1;
const entries = new Uint32Array(1 << tableBits);
const codes = new Uint16Array(1 << tableBits);
const lastRun = 4095;
let run = 0;
/** A reusable output buffer that is large enough for most packets. */
const scratch = new Uint8Array(8 * 1024);

/**
 * Produces the same bytes as Go's encoder. The result may be a view that the next call overwrites.
 */
export function compressLzw(plain: Uint8Array): Uint8Array {
  const bound = maxCompressedBytes(plain.length);
  const out = bound <= scratch.length ? scratch : new Uint8Array(bound);
  return out.subarray(0, compressInto(out, plain));
}

/**
 * The worst-case output size: twelve bits per byte, periodic clear codes, and the first and last
 * codes.
 */
function maxCompressedBytes(plainBytes: number): number {
  return Math.ceil(plainBytes * 1.5) + Math.ceil(plainBytes / 3000) * 2 + 16;
}

function compressInto(out: Uint8Array, plain: Uint8Array): number {
  let at = 0;
  let held = clearCode; // bits not written yet, lowest first
  let heldBits = firstWidth;
  let width = firstWidth;
  let high = endCode;
  let overflow = 1 << firstWidth;
  nextRun();

  if (plain.length > 0) {
    let code = plain[0] as number;
    for (let index = 1; index <= plain.length; index += 1) {
      const ended = index === plain.length;
      const byte = ended ? 0 : (plain[index] as number);
      let slot = 0;
      let wanted = 0;
      if (!ended) {
        const key = (code << 8) | byte;
        wanted = ((run << 20) | key) >>> 0;
        slot = Math.imul(key, 0x9e37_79b1) >>> (32 - tableBits);
        let entry = entries[slot] as number;
        while (entry !== wanted && entry >>> 20 === run) {
          slot = (slot + 1) & tableMask;
          entry = entries[slot] as number;
        }
        if (entry === wanted) {
          code = codes[slot] as number;
          continue;
        }
      }
      held |= code << heldBits;
      for (heldBits += width; heldBits >= 8; heldBits -= 8) {
        out[at] = held & 0xff;
        at += 1;
        held >>>= 8;
      }
      code = byte;
      high += 1;
      if (high === overflow) {
        width += 1;
        overflow <<= 1;
      }
      if (high === lastCode) {
        held |= clearCode << heldBits;
        for (heldBits += width; heldBits >= 8; heldBits -= 8) {
          out[at] = held & 0xff;
          at += 1;
          held >>>= 8;
        }
        width = firstWidth;
        high = endCode;
        overflow = 1 << firstWidth;
        nextRun();
      } else if (!ended) {
        entries[slot] = wanted;
        codes[slot] = high;
      }
    }
  }

  held |= endCode << heldBits;
  for (heldBits += width; heldBits > 0; heldBits -= 8) {
    out[at] = held & 0xff;
    at += 1;
    held >>>= 8;
  }
  return at;
}

function nextRun(): void {
  if (run === lastRun) {
    entries.fill(0);
    run = 0;
  }
  run += 1;
}

/*
 * Each code stands for a sequence that is already in the output, namely the previous code's
 * expansion plus one byte. The decoder's table therefore stores output positions, and expanding a
 * code is just a copy.
 */
const starts = new Uint32Array(1 << maxWidth);
const lengths = new Uint32Array(1 << maxWidth);

/**
 * Decompresses up to the end code and ignores any trailing bytes. Throws a DecodeError with
 * BAD_COMPRESSION for invalid or missing codes, or TOO_LARGE if the output exceeds `maxBytes`.
 */
export function decompressLzw(packed: Uint8Array, maxBytes: number): Uint8Array {
  const usual = new Uint8Array(Math.min(maxBytes, Math.max(256, packed.length * 3)));
  const length = expandInto(usual, packed, maxBytes);
  if (length <= usual.length) return fitted(usual, length);
  const exact = new Uint8Array(length);
  expandInto(exact, packed, maxBytes);
  return exact;
}

/** Returns the decompressed length. If `out` is shorter than that, its contents are incomplete. */
function expandInto(out: Uint8Array, packed: Uint8Array, maxBytes: number): number {
  let written = 0;
  let next = 0; // offset in `packed`
  let held = 0;
  let heldBits = 0;
  let width = firstWidth;
  let high = endCode;
  let overflow = 1 << firstWidth;
  let hasLast = false;
  let lastStart = 0;
  let lastLength = 0;

  for (;;) {
    for (; heldBits < width; heldBits += 8) {
      if (next >= packed.length) {
        throw new DecodeError('BAD_COMPRESSION', 'truncated compressed data');
      }
      held |= (packed[next] as number) << heldBits;
      next += 1;
    }
    const code = held & ((1 << width) - 1);
    held >>>= width;
    heldBits -= width;

    if (code === endCode) return written;
    if (code === clearCode) {
      width = firstWidth;
      high = endCode;
      overflow = 1 << firstWidth;
      hasLast = false;
      continue;
    }
    if (code > high) {
      throw new DecodeError('BAD_COMPRESSION', `invalid code ${code} in compressed data`);
    }

    if (hasLast) {
      starts[high] = lastStart;
      lengths[high] = lastLength + 1;
    }
    const length = code < clearCode ? 1 : (lengths[code] as number);
    if (written + length > maxBytes) {
      throw new DecodeError('TOO_LARGE', `decompressed content exceeds ${maxBytes} bytes`);
    }
    if (written + length <= out.length) {
      if (code < clearCode) out[written] = code;
      else copyWithin(out, starts[code] as number, written, length);
    }

    hasLast = true;
    lastStart = written;
    lastLength = length;
    written += length;
    high += 1;
    if (high >= overflow) {
      if (width === maxWidth) {
        hasLast = false;
        high -= 1;
      } else {
        width += 1;
        overflow <<= 1;
      }
    }
  }
}

/**
 * Copies a sequence. Source and destination can overlap, so the last byte read may be the first
 * byte written.
 */
function copyWithin(bytes: Uint8Array, from: number, to: number, length: number): void {
  if (length > 64) {
    bytes.copyWithin(to, from, from + length);
    bytes[to + length - 1] = bytes[from + length - 1] as number;
    return;
  }
  for (let index = 0; index < length; index += 1) bytes[to + index] = bytes[from + index] as number;
}

/** Trims a buffer, copying the contents if the buffer is much larger than they are. */
function fitted(bytes: Uint8Array, used: number): Uint8Array {
  return used * 2 < bytes.length ? bytes.slice(0, used) : bytes.subarray(0, used);
}
