// @module-tag ci
import { expect, test } from 'vitest';
import { nodeNames, type Scenario, type Step } from '../../src/index.js';
import { play } from '../runs.js';

const count = 10_000;
const burstMs = 8_000;
const burst: Step = { atMs: burstMs, do: 'burst', node: 'n1', name: 'e', count, bytes: 400 };
const pauses = ['n2', 'n3', 'n4'].map(
  (node): Step => ({ atMs: burstMs + 100, do: 'pause', node, forMs: 2_000 }),
);

test.for<[string, Partial<Scenario>]>([
  ['with 10 % packet loss', { steps: [burst], network: { loss: 0.1 } }],
  ['while three of five pause', { steps: [burst, ...pauses] }],
])('a burst of 10,000 events reaches every member within seconds, %s', ([name, changes]) => {
  const log: string[] = [];
  // The regular push/pulls are too rare to help.
  const swim = { pushPullIntervalMs: 3_600_000 };
  const scenario = { name, nodes: 5, swim, runMs: burstMs + 10_000, settleMs: 0, ...changes };

  const { deliveries } = play(scenario, 1, (line) => {
    if (/tooOld|queueDepth/.test(line)) log.push(line);
  });

  const received = nodeNames(5).map(
    (name) => deliveries.filter(({ node }) => node === name).length,
  );
  expect(received).toEqual(Array(5).fill(count));
  expect(log).toEqual([]);
});
