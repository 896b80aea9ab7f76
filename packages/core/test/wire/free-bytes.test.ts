import { expect, test } from 'vitest';
import { freeBytes } from '../../src/wire/free-bytes.js';

test('large bytes give back their memory at once', () => {
  const bytes = new Uint8Array(50_000_000);
  const before = process.memoryUsage().arrayBuffers;

  freeBytes(bytes.subarray(100));

  expect(before - process.memoryUsage().arrayBuffers).toBeGreaterThan(40_000_000);
});

test('small bytes, and a small part of a buffer, stay usable', () => {
  const kept = [Buffer.from('later'), Buffer.alloc(100_000).subarray(80_000)];

  for (const bytes of kept) freeBytes(bytes);

  expect(kept.map(({ length }) => length)).toEqual([5, 20_000]);
});
