import { expect, test } from 'vitest';
import { Metrics, statsOf } from '../../src/swim/metrics.js';

const table = {
  'a.events': 'counter',
  'a.size': 'gauge',
  'a.time': 'sample',
  dropped: 'counter',
} as const;

test('totals are cumulative, however often they are read', () => {
  const metrics = new Metrics(table);
  metrics.add('a.time', 3);
  metrics.add('a.time', 1);

  const time = { type: 'sample', name: 'a.time', label: undefined };
  const measured = { count: 2, sum: 4, newest: [3, 1] };
  expect(metrics.read()).toEqual([{ ...time, ...measured }]);
  expect(metrics.read()).toEqual([{ ...time, ...measured }]);
  metrics.add('a.time', 5);
  expect(metrics.read()).toMatchObject([{ count: 3, sum: 9, newest: [3, 1, 5] }]);
});

test('observed gauges and totals are read on demand', () => {
  const metrics = new Metrics(table);
  let dropped = 1;
  metrics.observe('dropped', () => dropped);
  metrics.set('a.size', 7);
  metrics.set('a.size', 8);
  dropped = 2;

  expect(metrics.read()).toMatchObject([
    { type: 'counter', name: 'dropped', sum: 2 },
    { type: 'gauge', name: 'a.size', value: 8 },
  ]);
});

test('only the newest values are kept, but all are counted', () => {
  const metrics = new Metrics(table);
  for (let value = 1; value <= 1_000; value += 1) metrics.add('a.time', value);

  expect(metrics.read()).toMatchObject([
    { count: 1_000, sum: 500_500, newest: Array.from({ length: 64 }, (_, index) => 937 + index) },
  ]);
});

test('the number of labels that other members can create is bounded', () => {
  const metrics = new Metrics(table);
  for (let index = 0; index < 5_000; index += 1) {
    metrics.add('a.events');
    metrics.add('a.events', 1, `name-${index}`);
  }

  expect(metrics.read()).toHaveLength(1_000);
  expect(metrics.total('a.events')).toBe(5_000);
  expect(metrics.total('a.events', 'name-7')).toBe(1);
});

test('stats contain the metrics whose names have no dots', () => {
  const metrics = new Metrics(table);
  metrics.add('a.events');
  metrics.add('dropped', 2);
  metrics.add('dropped', 1, 'late');

  expect(statsOf(metrics.read())).toEqual({ dropped: '2', dropped_late: '1' });
});
