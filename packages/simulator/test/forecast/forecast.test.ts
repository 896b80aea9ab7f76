// @module-tag ci
import { expect, onTestFinished, test, vi } from 'vitest';
import { forecast, type Plan, runForecast } from '../../src/index.js';

// Use a long timeout, because simulations are CPU-bound and run slowly on a busy machine.
vi.setConfig({ testTimeout: 400_000 });

const plan: Plan = {
  nodes: 20,
  join: 2,
  profile: 'lan',
  loss: 0,
  latencyMs: 0.5,
  events: 3,
  kill: 2,
  seed: 1,
};

test('in a healthy cluster every node learns of all joins, events and failures', () => {
  const phases: string[] = [];

  const result = forecast(plan, (phase) => phases.push(phase));

  expect(phases).toEqual(['idle', 'joining', 'events', 'failures']);
  expect(result.joins).toMatchObject({ expected: 2 * 19, missed: 0 });
  expect(result.events).toMatchObject({ expected: 3 * 20, missed: 0 });
  expect(result.events.allMs).toBeLessThan(50);
  expect(result.failures).toMatchObject({ expected: 2 * 18, missed: 0 });
  expect(result.failures.p50Ms).toBeGreaterThan(3_000);
  expect(result.falseFailures).toBe(0);
});

test('the traffic of a node is measured in each phase', () => {
  const { traffic } = forecast(plan);

  // One probe and one ack per second, plus occasional gossip.
  expect(traffic.idle?.packetsPerSecond).toBeGreaterThan(1.9);
  expect(traffic.idle?.packetsPerSecond).toBeLessThan(10);
  expect(traffic.events?.packetBytesPerSecond).toBeGreaterThan(100);
  expect(traffic.joining?.streamBytesPerSecond).toBeGreaterThan(100);
});

test('the nodes of a large cluster have nothing to gossip about at the start', () => {
  const { traffic } = forecast({ ...plan, nodes: 400, join: 0, events: 0, kill: 0 });

  // One probe each second, and one ack.
  expect(traffic.idle?.packetsPerSecond).toBeCloseTo(2, 1);
});

test('without newcomers, events and killed nodes, the cluster is idle', () => {
  const { traffic, joins, events, failures } = forecast({ ...plan, join: 0, events: 0, kill: 0 });

  expect(Object.keys(traffic)).toEqual(['idle']);
  expect([joins, events, failures].map(({ expected }) => expected)).toEqual([0, 0, 0]);
});

test('running in a worker thread gives the same result', async () => {
  const phases: string[] = [];

  const result = await runForecast(plan, (phase) => phases.push(phase));

  expect(result).toEqual(forecast(plan));
  expect(phases).toHaveLength(4);
});

test('runs on a system that reports no available memory, as macOS nearly does', async () => {
  const available = vi.spyOn(process, 'availableMemory').mockReturnValue(0);
  onTestFinished(() => available.mockRestore());

  await expect(runForecast({ ...plan, nodes: 3, join: 0 }, () => {})).resolves.toBeDefined();
});
