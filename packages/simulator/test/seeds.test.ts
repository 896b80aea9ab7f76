import { expect, test, vi } from 'vitest';
import { describeFailure, randomScenario, simulate } from '../src/index.js';
import { seedsFrom } from './runs.js';

// Use a long timeout, because simulations are CPU-bound and run slowly on a busy machine.
vi.setConfig({ testTimeout: 400_000 });

// The seeds are fixed, so that a change can't fail this test because of an unrelated bug that a new
// seed happens to find. The nightly and weekly runs also try new seeds.
const title = 'seed %i violates no invariant, and all nodes agree at the end';

test.each(seedsFrom(1, 6))(title, checkSeed);
test.each(seedsFrom(7, 24))(title, { tags: ['nightly'] }, checkSeed);

test('random scenarios include crashes that watchers declare', () => {
  const hasVerdict = (seed: number) => simulate(randomScenario(seed), seed).verdicts.length > 0;

  expect(seedsFrom(1, 30).some(hasVerdict)).toBe(true);
});

function checkSeed(seed: number): void {
  const result = simulate(randomScenario(seed), seed);

  if (result.violations.length > 0) expect.fail(describeFailure(result));
  expect(result.agreedAfterMs).toBeDefined();
}
