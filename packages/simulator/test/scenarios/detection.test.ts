// @module-tag nightly
import { expect, test } from 'vitest';
import { type Scenario, simulate } from '../../src/index.js';
import { eventsOf, median, play, seedsFrom, witnesses } from '../runs.js';

const crash: Scenario = {
  name: 'one of twenty crashes',
  nodes: 20,
  steps: [{ atMs: 20_000, do: 'crash', node: 'n7', silent: true }],
  runMs: 60_000,
  settleMs: 10_000,
};

test('a crashed node is marked as failed by all members within the suspicion timeout', () => {
  const delays = seedsFrom(1, 10).flatMap((seed) => {
    const result = play(crash, seed);
    expect(witnesses(result, 'member-failed', 'n7')).toHaveLength(19);
    return eventsOf(result, 'member-failed').map(({ atMs, member }) => {
      expect(member).toBe('n7');
      return atMs - 20_000;
    });
  });

  // A failed probe takes 1 s, and the shortest suspicion with 20 members lasts 4 s × log10(20) =
  // 5.2 s (protocol/membership §24). With 19 nodes probing, the first probe and the two
  // confirmations take a few rounds.
  expect(Math.min(...delays)).toBeGreaterThan(6_200);
  expect(median(delays)).toBeLessThan(10_000);
  expect(Math.max(...delays)).toBeLessThan(33_000);
});

test("the last of four nodes detects the others' failures as fast as Serf does", () => {
  for (const seed of seedsFrom(1, 20)) {
    const steps = ['n2', 'n3', 'n4'].map((node) => ({ atMs: 20_000, do: 'crash', node }) as const);

    const result = play({ name: 'the last of four', nodes: 4, steps, runMs: 60_000 }, seed);

    // The medians over 40 Serf clusters were 25.5, 28.5 and 32.7 s, with a maximum of 44 s. The
    // three probes take up to 2, 3 and 4 s, and each suspicion 24 s.
    const delays = eventsOf(result, 'member-failed').map(({ atMs }) => atMs - 20_000);
    expect(delays).toHaveLength(3);
    expect(delays[0]).toBeLessThanOrEqual(26_000);
    expect(delays[1]).toBeLessThanOrEqual(29_000);
    expect(delays[2]).toBeLessThanOrEqual(33_000);
  }
});

test('with 5 % packet loss no member fails', () => {
  for (const seed of seedsFrom(1, 5)) {
    const scenario: Scenario = {
      name: 'lossy',
      nodes: 30,
      steps: [{ atMs: 0, do: 'network', network: { loss: 0.05 } }],
      runMs: 90_000,
    };

    expect(eventsOf(play(scenario, seed), 'member-failed')).toEqual([]);
  }
});

test('a node that was paused reports no failures when it is resumed', () => {
  for (const seed of seedsFrom(1, 10)) {
    const scenario: Scenario = {
      name: 'one stands still',
      nodes: 12,
      steps: [{ atMs: 15_000, do: 'pause', node: 'n4', forMs: 20_000 }],
      runMs: 60_000,
    };

    const result = play(scenario, seed);

    expect(eventsOf(result, 'member-failed').filter(({ member }) => member !== 'n4')).toEqual([]);
    expect(witnesses(result, 'member-failed', 'n4')).toHaveLength(11);
  }
});

test('a node with repeated stalls causes no failures', () => {
  for (const seed of seedsFrom(1, 5)) {
    const scenario: Scenario = {
      name: 'a busy event loop',
      nodes: 10,
      steps: [{ atMs: 10_000, do: 'stutter', node: 'n2', stallMs: 800, runMs: 100 }],
      runMs: 60_000,
    };

    expect(eventsOf(play(scenario, seed), 'member-failed')).toEqual([]);
  }
});

test('indirect probes keep two nodes alive even though they cannot reach each other', () => {
  for (const seed of seedsFrom(1, 10)) {
    const scenario: Scenario = {
      name: 'an asymmetric cut',
      nodes: 8,
      steps: [{ atMs: 10_000, do: 'cut', from: ['n3'], to: ['n5'] }],
      runMs: 70_000,
    };

    const result = play(scenario, seed);

    expect(result.network.cut).toBeGreaterThan(0);
    expect(eventsOf(result, 'member-failed')).toEqual([]);
  }
});

test('a node whose outgoing packets are all lost is marked as failed, and recovers when the cut is repaired', () => {
  const scenario: Scenario = {
    name: 'a mute node',
    nodes: 8,
    steps: [{ atMs: 10_000, do: 'cut', from: ['n3'], to: 'all', forMs: 40_000 }],
    runMs: 50_000,
  };

  const result = simulate(scenario, 1);

  expect(result.violations).toEqual([]);
  expect(witnesses(result, 'member-failed', 'n3')).toHaveLength(7);
  expect(result.agreedAfterMs).toBeLessThan(60_000);
});
