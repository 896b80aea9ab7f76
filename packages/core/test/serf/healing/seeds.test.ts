import { expect, test } from 'vitest';
import { type Presence, Seeds } from '../../../src/serf/healing/seeds.js';

const at = (number: number) => ({ host: `10.0.0.${number}`, port: 7_946 });
const half = () => 0.5;
const minute = 60_000;

/** Returns a view with live members at the given numbered addresses. */
const present = (...numbers: readonly number[]): Presence => ({
  members: numbers.length,
  has: ({ host }) => numbers.some((number) => at(number).host === host),
});

test('seeds that are all members are looked up every ten minutes and not contacted', () => {
  const seeds = new Seeds(['a', 'b'], half);
  const all = present(1, 2, 3);
  expect(seeds.due(all, 0)).toEqual(['a', 'b']);
  expect(seeds.found('a', [at(1)], all, 0)).toEqual([]);
  expect(seeds.found('b', [at(2), at(3)], all, 0)).toEqual([]);

  expect(seeds.due(all, 9 * minute)).toEqual([]);
  expect(seeds.due(all, 10 * minute)).toEqual(['a', 'b']);
});

test('a missing seed is retried indefinitely, with exponential backoff', () => {
  const seeds = new Seeds(['a'], half);
  const company = present(8, 9);
  seeds.found('a', [at(1)], present(1, 8, 9), 0);
  seeds.missed(at(1), -30_000);
  const contactsMs: number[] = [];
  for (let nowMs = 0; nowMs < 24 * 60 * minute; nowMs += 30_000) {
    for (const address of seeds.due(company, nowMs)) {
      if (seeds.found(address, [at(1)], company, nowMs).length > 0) contactsMs.push(nowMs);
    }
  }

  const pauses = contactsMs.slice(1).map((atMs, index) => atMs - (contactsMs[index] as number));
  expect(pauses.slice(0, 6)).toEqual([30_000, 60_000, 120_000, 240_000, 480_000, 600_000]);
  expect(Math.max(...pauses)).toBe(600_000);
  expect(contactsMs.at(-1)).toBeGreaterThan(23 * 60 * minute);
});

test.each([
  ['is off', at(1)],
  ['leads only to the node itself', at(9)],
])('a node that is alone retries a seed that %s soon, and then every 30 s', (_, endpoint) => {
  const seeds = new Seeds(['a'], () => 0);
  const lookUpsMs: number[] = [];
  for (let nowMs = 0; nowMs <= 2 * minute; nowMs += 500) {
    for (const address of seeds.due(present(9), nowMs)) {
      seeds.found(address, [endpoint], present(9), nowMs);
      lookUpsMs.push(nowMs);
    }
  }

  expect(lookUpsMs.map((atMs) => atMs / 1_000)).toEqual([
    0, 0.5, 1.5, 3.5, 7.5, 15.5, 31.5, 61.5, 91.5,
  ]);
});

test('a seed whose name resolves to new addresses is contacted at those addresses', () => {
  const seeds = new Seeds(['a'], half);
  const mine = present(1, 9);
  seeds.due(mine, 0);
  seeds.found('a', [at(1)], mine, 0);

  expect(seeds.due(mine, 10 * minute)).toEqual(['a']);
  expect(seeds.found('a', [at(5)], mine, 10 * minute)).toEqual([at(5)]);
});

test('only the missing addresses of a seed are contacted, three at a time', () => {
  const seeds = new Seeds(['a'], half);
  const some = present(1, 2);
  seeds.due(some, 0);

  const to = seeds.found('a', [1, 2, 3, 4, 5, 6].map(at), some, 0);

  expect(to).toHaveLength(3);
  expect(to).not.toContainEqual(at(1));
  expect(to).not.toContainEqual(at(2));
});

test('a name that cannot be resolved does not affect other seeds, and is looked up again', () => {
  const seeds = new Seeds(['dead', 'good'], half);
  const alone = present(9);
  seeds.due(alone, 0);

  expect(seeds.found('dead', undefined, alone, 0)).toEqual([]);
  expect(seeds.found('good', [at(1)], alone, 0)).toEqual([at(1)]);
  expect(seeds.due(alone, minute)).toContain('dead');
});

test('a seed is not looked up again while a lookup is in progress', () => {
  const seeds = new Seeds(['slow'], half);

  expect(seeds.due(present(9), 0)).toEqual(['slow']);
  expect(seeds.due(present(9), minute)).toEqual([]);
});

test('when a name cannot be resolved, its last addresses are used', () => {
  const seeds = new Seeds(['a'], half);
  seeds.due(present(1, 9), 0);
  seeds.found('a', [at(1)], present(1, 9), 0);
  seeds.missed(at(1), 1_000);

  expect(seeds.due(present(9), minute)).toEqual(['a']);
  expect(seeds.found('a', undefined, present(9), minute)).toEqual([at(1)]);
});

test('a seed whose member leaves or fails is contacted soon', () => {
  const seeds = new Seeds(['a', 'b'], half);
  const both = present(1, 2, 9);
  seeds.due(both, 0);
  seeds.found('a', [at(1)], both, 0);
  seeds.found('b', [at(2)], both, 0);

  seeds.missed(at(1), 1_000);

  expect(seeds.due(present(2, 9), 20_000)).toEqual([]);
  expect(seeds.due(present(2, 9), 31_000)).toEqual(['a']);
});

test('in a large cluster only some members contact a missing seed in each round', () => {
  const crowd: Presence = { members: 1_000, has: () => false };
  let state = 1;
  const random = () => {
    state = (state * 16_807) % 2_147_483_647;
    return state / 2_147_483_647;
  };
  const nodes = Array.from({ length: 1_000 }, () => new Seeds(['a'], random));
  for (const node of nodes) {
    node.due(crowd, 0);
    node.found('a', [at(1)], crowd, 0);
  }

  const seekers = nodes.filter((node) => node.due(crowd, 60 * minute).length > 0).length;

  expect(seekers).toBeLessThan(12);
});

test('the number of seeds is limited', () => {
  const seeds = new Seeds(
    Array.from({ length: 1_000 }, (_, index) => `host-${index}`),
    half,
  );

  expect(seeds.size).toBe(256);
});
