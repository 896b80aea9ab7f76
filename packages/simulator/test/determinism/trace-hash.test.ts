import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { TraceHash } from '../../src/determinism/trace-hash.js';

function digestOf(texts: readonly string[]): string {
  const hash = new TraceHash();
  for (const text of texts) hash.text(text);
  return hash.digest();
}

test('different histories have different hashes, even if the same bytes are split differently', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.string(), { maxLength: 6 }),
      fc.array(fc.string(), { maxLength: 6 }),
      (one, other) => {
        const same = JSON.stringify(one) === JSON.stringify(other);
        expect(digestOf(one) === digestOf(other)).toBe(same);
      },
    ),
  );
});

test('the smallest change in a timestamp changes the hash', () => {
  const one = new TraceHash();
  const other = new TraceHash();
  one.float(1);
  other.float(1 + Number.EPSILON);

  expect(one.digest()).not.toBe(other.digest());
});
