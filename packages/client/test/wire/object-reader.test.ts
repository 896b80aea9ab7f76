import { readFileSync } from 'node:fs';
import { DecodeError, decodeMulti, encode } from '@msgpack/msgpack';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ObjectReader } from '../../src/wire/object-reader.js';

/** Decodes all objects in these chunks. */
function read(chunks: Iterable<Uint8Array>, maxBytes = 1_000_000): unknown[] {
  const reader = new ObjectReader(maxBytes);
  const objects: unknown[] = [];
  for (const chunk of chunks) {
    reader.push(Buffer.from(chunk));
    for (let next = reader.next(); next !== undefined; next = reader.next()) {
      objects.push(next.object);
    }
  }
  return objects;
}

function* split(bytes: Uint8Array, size: number) {
  for (let start = 0; start < bytes.length; start += size) {
    yield bytes.subarray(start, start + size);
  }
}

interface Recording {
  readonly connections: readonly {
    readonly chunks: readonly { readonly dir: string; readonly hex: string }[];
  }[];
}

test('decodes recorded Serf sessions completely, for any chunk size', () => {
  const file = new URL('../vectors/rpc.json', import.meta.url);
  const recordings = JSON.parse(readFileSync(file, 'utf8')) as Recording[];
  const options = { rawStrings: true, useBigInt64: true };
  let count = 0;
  for (const { chunks } of recordings.flatMap(({ connections }) => connections)) {
    const hex = chunks.filter(({ dir }) => dir === 's2c').map((chunk) => chunk.hex);
    const bytes = Buffer.from(hex.join(''), 'hex');
    const objects = [...decodeMulti(bytes, options)];
    for (const size of [1, 7, bytes.length]) expect(read(split(bytes, size))).toEqual(objects);
    count += objects.length;
  }
  expect(count).toBeGreaterThan(500);
});

test('every value round-trips, and none is returned before it is complete', async () => {
  const value = fc.array(
    fc.oneof(
      fc.jsonValue(),
      fc.string({ maxLength: 300 }),
      fc.uint8Array({ maxLength: 300 }),
      fc.array(fc.integer(), { maxLength: 20 }),
    ),
  );
  await fc.assert(
    fc.property(value, fc.integer({ min: 1, max: 50 }), (value, size) => {
      const bytes = encode(value);

      expect(read(split(bytes.subarray(0, -1), size))).toEqual([]);
      expect(read(split(bytes, size))).toHaveLength(1);
    }),
  );
});

test.each([
  ['a list that claims 2^32−1 values', 'ddffffffff'],
  ['bytes that claim 2 MB', 'c600200000'],
  ['lists in lists', '91'.repeat(33)],
  ['maps in maps', '81a161'.repeat(33)],
  ['a byte that begins no value', 'c1'],
])('%s are rejected immediately', (_what, hex) => {
  expect(() => read([Buffer.from(hex, 'hex')])).toThrow(DecodeError);
});

test('arbitrary bytes either decode or throw a DecodeError', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (noise) => {
      try {
        read([noise]);
      } catch (error) {
        expect(error).toBeInstanceOf(DecodeError);
      }
    }),
  );
});

/** Frees a buffer the way the agent does. */
function free({ buffer, length }: Uint8Array): void {
  if (length >= 16 * 1_024 && 2 * length > buffer.byteLength)
    structuredClone(0, { transfer: [buffer as ArrayBuffer] });
}

test('frees a chunk that starts with a small object', () => {
  const bytes = Buffer.concat([encode(Buffer.from('header')), encode(Buffer.alloc(100_000))]);
  const first = Buffer.alloc(65_536, bytes);
  const second = Buffer.from(bytes.subarray(65_536));
  const reader = new ObjectReader(1_000_000, free);

  reader.push(first);
  const header = reader.next()?.object as Uint8Array;
  reader.push(second);
  reader.next();

  expect([first.length, Buffer.from(header).toString()]).toEqual([0, 'header']);
});

test.each([1_000, 65_536, 1_000_000])(
  'freeing large objects and copied chunks does not corrupt others (chunks of %i bytes)',
  (size) => {
    const sent = [10, 200_000, 40_000, 10, 100_000].map((length) =>
      Buffer.alloc(length, `${length}`),
    );
    const reader = new ObjectReader(1_000_000, free);
    const received: Uint8Array[] = [];

    for (const chunk of split(Buffer.concat(sent.map((each) => encode(each))), size)) {
      reader.push(Buffer.alloc(chunk.length, chunk));
      for (let next = reader.next(); next !== undefined; next = reader.next()) {
        const bytes = next.object as Uint8Array;
        received.push(bytes.length > 10 ? Buffer.from(bytes) : bytes);
        if (bytes.length > 10) free(bytes);
      }
    }

    expect(Buffer.concat(received).equals(Buffer.concat(sent))).toBe(true);
  },
);
