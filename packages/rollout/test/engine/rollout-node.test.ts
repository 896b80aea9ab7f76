import { expect, test } from 'vitest';
import { RolloutNode, toAsk } from '../../src/coordinator/rollout-node.js';
import type { Report } from '../../src/protocol/messages.js';

/** A node of the rollout `mine` that has just answered. */
function nodeWith(report: Partial<Report>): RolloutNode {
  const node = new RolloutNode('web-1', 'mine', 0);
  const owner = { rollout: 'mine', coordinator: 'ops', isReconcile: false };
  const shop = { fencingToken: 'x', owner, isUnavailable: false, inBackoff: false, ...report };
  node.hear({ reports: { shop } }, 'shop', 0);
  return node;
}

test('a node stays unavailable when an answer is lost, but not when it has failed', () => {
  const node = nodeWith({ isUnavailable: true });

  node.hear(undefined, 'shop', 2_000);
  node.miss(false, 2_000);
  expect(node.isUnavailable).toBe(true);

  node.miss(true, 9_000);
  expect(node.isUnavailable).toBe(false);
});

test.each([
  ['other apply', 'running', true],
  ['other apply', 'done', false],
  ['other prepare', 'running', false],
  ['mine apply', 'running', false],
] as const)(
  'a node whose step "%s" is %s counts as unavailable: %s',
  (key, result, isUnavailable) => {
    expect(nodeWith({ step: { key, result, phase: '' } }).isUnavailable).toBe(isUnavailable);
  },
);

test('nodes that prepare are asked in turn, unless there is news or their last answer is missing', () => {
  const [older, newer, silent, changing, idle] = [1, 2, 3, 4, 5].map((heardMs) =>
    Object.assign(nodeWith({}), { heardMs }),
  ) as [RolloutNode, RolloutNode, RolloutNode, RolloutNode, RolloutNode];
  for (const node of [older, newer, silent]) node.start('prepare', 0);
  changing.start('apply', 0);
  silent.hear(undefined, 'shop', 6);
  const nodes = [newer, older, silent, changing, idle];

  expect(toAsk(nodes, false)).toEqual([older, silent, changing]);
  expect(toAsk(nodes, true)).toEqual([newer, older, silent, changing]);
});
