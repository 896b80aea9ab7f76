import { expect, test } from 'vitest';
import { nodeNames, type Scenario } from '../../src/index.js';
import { play } from '../runs.js';

const halves: Scenario = {
  name: 'two halves for 50 s',
  nodes: 40,
  profile: 'lan',
  steps: [{ atMs: 10_000, do: 'partition', groups: [nodeNames(20)] }],
  runMs: 60_000,
  settleMs: 120_000,
  holdMs: 5_000,
};

test.each([1, 2, 18, 19])(
  'all of 40 members agree within 5 s of the end of a partition (seed %i)',
  (seed) => {
    expect(play(halves, seed).agreedAfterMs).toBeLessThanOrEqual(5_000);
  },
);
