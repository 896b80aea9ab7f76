import { expect, test } from 'vitest';
import { freeBytes } from '../../src/wire/free-bytes.js';

test('the memory of a large array is released immediately', () => {
  const bytes = new Uint8Array(50_000_000);
  const before = process.memoryUsage().arrayBuffers;

  freeBytes(bytes.subarray(100));

  expect(before - process.memoryUsage().arrayBuffers).toBeGreaterThan(40_000_000);
});

test('small arrays, and small views of a buffer, stay usable', () => {
  const kept = [Buffer.from('later'), Buffer.alloc(100_000).subarray(80_000)];

  for (const bytes of kept) freeBytes(bytes);

  expect(kept.map(({ length }) => length)).toEqual([5, 20_000]);
});
