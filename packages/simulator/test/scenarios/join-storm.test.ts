// @module-tag nightly
import { expect, test } from 'vitest';
import type { Scenario } from '../../src/index.js';
import { median, play } from '../runs.js';

test('when 1,000 nodes join within 2 s, none fails and each knows most others 3 s later', () => {
  // Stop the run before all nodes know each other, which would take half a minute of virtual time
  // and minutes of real time.
  const scenario: Scenario = {
    name: 'a large join storm',
    nodes: 1_000,
    seeds: 1,
    startWindowMs: 2_000,
    runMs: 5_000,
    settleMs: 0,
    record: ['member-failed'],
  };

  const result = play(scenario, 1);

  expect(result.views.size).toBe(1_000);
  const known = [...result.views.values()].map(
    (view) => view.filter(({ status }) => status === 'alive').length,
  );
  expect(Math.min(...known)).toBeGreaterThan(500);
  expect(median(known)).toBeGreaterThan(750);
  expect(result.events).toEqual([]);
});
