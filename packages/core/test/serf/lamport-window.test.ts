import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LamportWindow } from '../../src/serf/lamport-window.js';

const windowOf = (slots: number, slotWeightLimit = 100, weightLimit = 10_000) =>
  new LamportWindow<string>({
    slots,
    slotWeightLimit,
    weightLimit,
    weigh: (item) => item.length,
    keyOf: (item) => item,
    isSame: (one, other) => one === other,
  });

test('a time that has left the window is forgotten', () => {
  const window = windowOf(4);
  window.add(1, 'past', 2, 0);

  expect(window.add(5, 'now', 6, 0)).toBe('new');

  expect(window.filled()).toEqual([expect.objectContaining({ ltime: 5, items: ['now'] })]);
});

test('a full slot rejects new items but still recognizes known ones', () => {
  const window = windowOf(4, 8);
  window.add(1, 'four', 2, 0);
  window.add(1, 'more', 2, 0);

  expect(window.add(1, 'x', 2, 0)).toBe('full');
  expect(window.add(1, 'four', 2, 0)).toBe('known');
  expect(window.add(2, 'x', 3, 0)).toBe('new');
});

test('a full window evicts its oldest times to make room, and does not accept their items again', () => {
  const window = windowOf(8, 8, 20);
  for (const ltime of [1, 2]) window.add(ltime, 'eightful', 3, 0);

  expect(window.add(3, 'eightmor', 4, 0)).toBe('new');

  expect(window.filled().map((slot) => slot.ltime)).toEqual([2, 3]);
  expect(window.add(1, 'eightful', 4, 0)).toBe('old');
  expect(window.add(2, 'eightful', 4, 0)).toBe('known');
  expect(window.add(4, 'four', 5, 0)).toBe('new');
  expect(window.filled().map((slot) => slot.ltime)).toEqual([2, 3, 4]);
});

test('a full window that holds only later times rejects an earlier one', () => {
  const window = windowOf(8, 8, 16);
  for (const ltime of [4, 5]) window.add(ltime, 'eightful', 6, 0);

  expect(window.add(3, 'x', 6, 0)).toBe('full');
  expect(window.filled().map((slot) => slot.ltime)).toEqual([4, 5]);
});

test('filled slots are returned in the order of their times', () => {
  const window = windowOf(4);
  for (const ltime of [6, 3, 5]) window.add(ltime, 'x', 7, 0);

  expect(window.filled().map((slot) => slot.ltime)).toEqual([3, 5, 6]);
});

test('no item is accepted twice while its time is within the window', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(40), fc.constantFrom('a', 'b'))), (arrivals) => {
      const window = windowOf(8);
      const seen = new Set<string>();
      let clock = 1;
      for (const [ltime, item] of arrivals) {
        clock = Math.max(clock, ltime + 1);
        const verdict = window.add(ltime, item, clock, 0);
        const key = `${ltime} ${item}`;
        if (clock > 8 && ltime < clock - 8) expect(verdict).toBe('old');
        else expect(verdict).toBe(seen.has(key) ? 'known' : 'new');
        seen.add(key);
      }
    }),
  );
});
