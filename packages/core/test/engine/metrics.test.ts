import { expect, test } from 'vitest';
import { countEvent, observeNode } from '../../src/engine/metrics.js';
import type { SerfEvent } from '../../src/serf/event.js';
import { Metrics } from '../../src/swim/metrics.js';
import { nodeMetrics } from '../../src/swim/node-metrics.js';
import { Network } from '../serf/nodes-under-test.js';
import { serfMetrics } from './serf-metrics.js';

const user = {
  type: 'user',
  ltime: 1,
  name: '<name>',
  payload: undefined,
  coalesce: false,
} as const;
const query: SerfEvent = {
  type: 'query',
  query: 1,
  ltime: 1,
  id: 1,
  from: 'alpha',
  deadlineMs: 0,
  name: '<name>',
  payload: undefined,
};

test.each(['gauge', 'counter', 'sample'] as const)(
  'every statsd %s has the same name as in Serf',
  (type) => {
    const { node } = new Network().start('alpha');
    observeNode(node, { received: 0, sendsDropped: 0, sendErrors: 0 });
    countEvent(node.metrics, user);
    countEvent(node.metrics, query);
    const names = new Set<string>(
      Object.keys(nodeMetrics).filter((name) => (nodeMetrics[name as 'flaps'] as string) === type),
    );
    for (const { type: of, name, label } of node.metrics.read()) {
      if (of === type && label !== undefined) names.add(`${name}.${label}`);
    }

    // The member count is only reported per state, so the bare name never appears.
    names.delete('memberlist.node.instances');
    // Serf has no such metrics.
    for (const name of names) if (name.startsWith('tserf.')) names.delete(name);
    expect([...names].filter((name) => name.includes('.')).sort()).toEqual(
      [...serfMetrics[type]].sort(),
    );
  },
);

test('events are counted in total and by name, and member events by type', () => {
  const metrics = new Metrics(nodeMetrics);
  const { node } = new Network().start('alpha');
  const members = [node.local, node.local];

  countEvent(metrics, user);
  countEvent(metrics, { ...user, name: 'other' });
  countEvent(metrics, { type: 'member-join', members });
  countEvent(metrics, { type: 'member-reap', members });

  expect(
    metrics.read().map((metric) => [metric.name, metric.label, 'sum' in metric && metric.sum]),
  ).toEqual([
    ['serf.events', undefined, 2],
    ['serf.events', '<name>', 1],
    ['serf.events', 'other', 1],
    ['serf.member.join', undefined, 2],
  ]);
});
