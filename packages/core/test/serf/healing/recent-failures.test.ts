import { expect, test } from 'vitest';
import { RecentFailures } from '../../../src/serf/healing/recent-failures.js';

const minute = 60_000;

test('the rounds back off, and end after an hour or when nobody is missing', () => {
  const failures = new RecentFailures();
  expect(failures.roundMs(0)).toBeUndefined();

  failures.add('a', 0);

  const rounds = [0, 2, 10, 60].map((minutes) => failures.roundMs(minutes * minute));
  expect(rounds).toEqual([1_000, 1_000, 5_000, undefined]);
  failures.forget('a');
  expect(failures.roundMs(0)).toBeUndefined();
});

test('four of a thousand members ping in a round, however many have failed', () => {
  const failures = new RecentFailures();
  for (let number = 0; number < 500; number += 1) failures.add(`n${number}`, 0);

  const draws = Array.from({ length: 1_000 }, (_, index) => (index + 0.5) / 1_000);

  expect(draws.filter((draw) => failures.choose(1_000, 0, () => draw))).toHaveLength(4);
});

test('after a return, every member pings those that failed at the same time, for three rounds', () => {
  const failures = new RecentFailures();
  failures.add('earlier', 0);
  failures.add('b', 5 * minute);
  failures.add('c', 5 * minute);

  failures.returned('b');

  const pinged = [1, 2, 3, 4].map(() => failures.choose(1_000, 6 * minute, () => 0.1));
  expect(pinged).toEqual(['c', 'c', 'c', undefined]);
});
