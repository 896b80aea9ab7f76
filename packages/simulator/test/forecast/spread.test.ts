import { expect, test } from 'vitest';
import { spreadOf } from '../../src/forecast/forecast.js';

test('reports when 50, 99 and 100 percent were reached', () => {
  const delays = Array.from({ length: 100 }, (_, index) => 100 - index);

  expect(spreadOf(delays, 100)).toMatchObject({ missed: 0, p50Ms: 50, p99Ms: 99, allMs: 100 });
});

test('a percentile that was never reached has no time', () => {
  expect(spreadOf([3, 1], 4)).toMatchObject({
    missed: 2,
    p50Ms: 3,
    p99Ms: undefined,
    allMs: undefined,
  });
});

test('the curve rises to the fraction that was reached', () => {
  const { curve } = spreadOf([5, 10], 4);

  expect(curve.stepMs * curve.shares.length).toBeCloseTo(10);
  expect(curve.shares[0]).toBe(0);
  expect(curve.shares[24]).toBe(0.25);
  expect(curve.shares.at(-1)).toBe(0.5);
});

test('zero expected receivers give an empty result', () => {
  expect(spreadOf([], 0)).toMatchObject({ expected: 0, missed: 0, allMs: undefined });
});
