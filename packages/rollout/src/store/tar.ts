// Writes GNU tar's format, which has no limits on the length of names or the size of files.

import type { Entry } from '../manifest/manifest.js';

const blockBytes = 512;
const nameBytes = 100;
const typeFlags = { file: '0', link: '2', directory: '5' };

/** Two empty blocks end an archive. The rest completes the record of 20 blocks that tar reads. */
export const tarEnd = new Uint8Array(21 * blockBytes);

interface Header {
  readonly flag: string;
  readonly name: string;
  readonly target?: string;
  readonly mode?: number;
  readonly size: number;
  readonly modifiedMs?: number;
}

/** Returns the blocks that precede an entry's content. */
export function tarHeader(entry: Entry, modifiedMs: number): Uint8Array[] {
  const target = entry.type === 'link' ? entry.target : '';
  return [
    ...longName('L', entry.path),
    ...longName('K', target),
    headerBlock({
      flag: typeFlags[entry.type],
      name: entry.path,
      target,
      mode: entry.type === 'link' ? 0o777 : entry.mode,
      size: entry.type === 'file' ? entry.size : 0,
      modifiedMs,
    }),
  ];
}

/** Returns the zeros that follow content of this size. */
export function tarPadding(size: number): Uint8Array {
  return tarEnd.subarray(0, (blockBytes - (size % blockBytes)) % blockBytes);
}

function longName(flag: string, name: string): Uint8Array[] {
  if (Buffer.byteLength(name) < nameBytes) return [];
  const bytes = Buffer.from(`${name}\0`);
  const size = bytes.length;
  return [headerBlock({ flag, name: '././@LongLink', size }), bytes, tarPadding(size)];
}

function headerBlock({ flag, name, target = '', mode = 0, size, modifiedMs = 0 }: Header): Buffer {
  // Unlike `alloc`, this takes the block from a pool.
  const block = Buffer.allocUnsafe(blockBytes).fill(0);
  const writeNumber = (value: number, offset: number, length: number) => {
    const digits = value.toString(8).padStart(length - 1, '0');
    if (digits.length < length) block.write(digits, offset);
    else {
      // The top bit marks a binary number.
      block[offset] = 0x80;
      block.writeUIntBE(value, offset + length - 6, 6);
    }
  };
  block.write(name, 0, nameBytes);
  writeNumber(mode, 100, 8);
  writeNumber(size, 124, 12);
  writeNumber(Math.floor(modifiedMs / 1_000), 136, 12);
  block.write(flag, 156);
  block.write(target, 157, nameBytes);
  block.write('ustar  ', 257);
  // The checksum counts its own field as spaces.
  const checksum = block.reduce((sum, byte) => sum + byte, 8 * 0x20);
  writeNumber(checksum, 148, 8);
  return block;
}
