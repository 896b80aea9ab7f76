import { expect, test, vi } from 'vitest';
import type { Scenario } from '../../src/index.js';
import { eventsOf, play } from '../runs.js';

// Use a long timeout, because simulations are CPU-bound and run slowly on a busy machine.
vi.setConfig({ testTimeout: 400_000 });

test('after three of forty members have lost most of their packets, no list waits for a push/pull', {
  tags: ['ci'],
}, () => {
  const scenario: Scenario = {
    name: 'three members lose 80 % of their output',
    nodes: 40,
    isChecked: false,
    holdMs: 0,
    steps: [{ atMs: 10_000, do: 'loss', from: ['n5', 'n6', 'n7'], to: 'all', loss: 0.8 }],
    runMs: 90_000,
  };

  // Without the repair after a ping, a third of the runs take 30 s or more. The member's failed
  // probes have stretched its probe interval, so its next ping may be 8 s away.
  for (let seed = 1; seed <= 8; seed += 1) {
    const result = play(scenario, seed);

    expect(eventsOf(result, 'member-failed')).not.toEqual([]);
    expect(result.agreedAfterMs).toBeLessThanOrEqual(8_000 + 3_000);
  }
});
