import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LamportRing } from '../../src/serf/lamport-ring.js';

const ringOf = (slots: number, slotWeightLimit = 100, weightLimit = 10_000) =>
  new LamportRing<string>({
    slots,
    slotWeightLimit,
    weightLimit,
    weigh: (item) => item.length,
    keyOf: (item) => item,
  });

test('a new time replaces a stale one in its slot', () => {
  const ring = ringOf(4);
  ring.add(1, 'past', 2);

  expect(ring.add(5, 'now', 6)).toBe('new');

  expect(ring.filled()).toEqual([expect.objectContaining({ ltime: 5, items: ['now'] })]);
});

test('a full slot rejects new items but still recognizes known ones', () => {
  const ring = ringOf(4, 8);
  ring.add(1, 'four', 2);
  ring.add(1, 'more', 2);

  expect(ring.add(1, 'x', 2)).toBe('full');
  expect(ring.add(1, 'four', 2)).toBe('known');
  expect(ring.add(2, 'x', 3)).toBe('new');
});

test('a full ring evicts its oldest times to make room, and does not accept their items again', () => {
  const ring = ringOf(8, 8, 20);
  for (const ltime of [1, 2]) ring.add(ltime, 'eightful', 3);

  expect(ring.add(3, 'eightmor', 4)).toBe('new');

  expect(ring.filled().map((slot) => slot.ltime)).toEqual([2, 3]);
  expect(ring.add(1, 'eightful', 4)).toBe('old');
  expect(ring.add(2, 'eightful', 4)).toBe('known');
  expect(ring.add(4, 'four', 5)).toBe('new');
  expect(ring.filled().map((slot) => slot.ltime)).toEqual([2, 3, 4]);
});

test('a full ring that holds only later times rejects an earlier one', () => {
  const ring = ringOf(8, 8, 16);
  for (const ltime of [4, 5]) ring.add(ltime, 'eightful', 6);

  expect(ring.add(3, 'x', 6)).toBe('full');
  expect(ring.filled().map((slot) => slot.ltime)).toEqual([4, 5]);
});

test('filled slots are returned in the order of their times', () => {
  const ring = ringOf(4);
  for (const ltime of [6, 3, 5]) ring.add(ltime, 'x', 7);

  expect(ring.filled().map((slot) => slot.ltime)).toEqual([3, 5, 6]);
});

test('no item is accepted twice while its time is within the window', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(40), fc.constantFrom('a', 'b'))), (arrivals) => {
      const ring = ringOf(8);
      const seen = new Set<string>();
      let clock = 1;
      for (const [ltime, item] of arrivals) {
        clock = Math.max(clock, ltime + 1);
        const verdict = ring.add(ltime, item, clock);
        const key = `${ltime} ${item}`;
        if (clock > 8 && ltime < clock - 8) expect(verdict).toBe('old');
        else expect(verdict).toBe(seen.has(key) ? 'known' : 'new');
        seen.add(key);
      }
    }),
  );
});
