import { expect, test } from 'vitest';
import { nodeNames, type Scenario } from '../../src/index.js';
import { play } from '../runs.js';

function halves(seconds: number): Scenario {
  return {
    name: `two halves for ${seconds} s`,
    nodes: 40,
    profile: 'lan',
    steps: [{ atMs: 10_000, do: 'partition', groups: [nodeNames(20)] }],
    runMs: 10_000 + seconds * 1_000,
    settleMs: 120_000,
    holdMs: 5_000,
  };
}

// After 50 s, gossip to the recently dead often heals a partition too. With these seeds it doesn't.
test.each([
  { seconds: 50, seed: 19 },
  { seconds: 50, seed: 20 },
  { seconds: 50, seed: 30 },
  { seconds: 120, seed: 1 },
])(
  '40 members agree within 5 s after a partition of $seconds s (seed $seed)',
  ({ seconds, seed }) => {
    expect(play(halves(seconds), seed).agreedAfterMs).toBeLessThanOrEqual(5_000);
  },
);
