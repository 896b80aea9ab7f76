import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { choose, shuffle } from '../../src/swim/random.js';
import { seeded } from './engine-under-test.js';

const numbers = (count: number) => Array.from({ length: count }, (_, index) => index);

test('the only matching element is found in a list of any size', async () => {
  await fc.assert(
    fc.property(fc.nat(500), fc.nat(500), fc.integer(), (place, others, seed) => {
      const list = numbers(place + others + 1);

      expect(choose(3, list, (each) => each === place, seeded(seed))).toEqual([place]);
    }),
  );
});

test('each matching element is chosen equally often', () => {
  const times = new Map<number, number>();
  const random = seeded(3);
  for (let run = 0; run < 6_000; run += 1) {
    for (const each of choose(2, numbers(100), (number) => number % 20 === 0, random)) {
      times.set(each, (times.get(each) ?? 0) + 1);
    }
  }

  expect([...times.keys()].sort((a, b) => a - b)).toEqual([0, 20, 40, 60, 80]);
  for (const count of times.values()) expect(Math.abs(count - 2_400)).toBeLessThan(200);
});

test('chosen elements match, are distinct, and do not exceed the requested count', async () => {
  await fc.assert(
    fc.property(fc.nat(60), fc.nat(5), fc.integer(), (length, count, seed) => {
      const chosen = choose(count, numbers(length), (each) => each % 2 === 0, seeded(seed));

      expect(chosen.length).toBeLessThanOrEqual(count);
      expect(new Set(chosen).size).toBe(chosen.length);
      expect(chosen.every((each) => each % 2 === 0)).toBe(true);
    }),
  );
});

test('nothing is chosen if no element matches', () => {
  expect(choose(3, numbers(1_000), () => false, seeded(1))).toEqual([]);
  expect(choose(3, [], () => true, seeded(1))).toEqual([]);
});

test('a shuffle can move every element to every position', () => {
  const seen = new Map<string, number>();
  const random = seeded(7);
  for (let run = 0; run < 6_000; run += 1) {
    const list = [...'abc'];
    shuffle(list, random);
    const order = list.join('');
    seen.set(order, (seen.get(order) ?? 0) + 1);
  }

  expect(seen.size).toBe(6);
  for (const count of seen.values()) expect(Math.abs(count - 1_000)).toBeLessThan(150);
});
