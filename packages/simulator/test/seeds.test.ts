import { expect, test, vi } from 'vitest';
import { describeFailure, randomScenario, simulate } from '../src/index.js';
import { seedsFrom } from './runs.js';

// Simulations are CPU-bound, so they are slow on a busy machine.
vi.setConfig({ testTimeout: 400_000 });

// The seeds are fixed, so that a change only fails because of its own bugs. `npm run test:nightly`
// also tries 1,000 new ones.
const title = 'seed %i violates no invariant, and all nodes agree at the end';

test.each(seedsFrom(1, 6))(title, checkSeed);
test.each(seedsFrom(7, 24))(title, { tags: ['nightly'] }, checkSeed);

function checkSeed(seed: number): void {
  const result = simulate(randomScenario(seed), seed);

  if (result.violations.length > 0) expect.fail(describeFailure(result));
  expect(result.agreedAfterMs).toBeDefined();
}
