import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { TestCluster } from '@tserf/agent/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import notify from '../../src/notify/index.js';

const generous = { timeout: 40_000 };

/**
 * A webhook that records the messages it accepts, and is unreachable from the nodes in `blocked`.
 */
async function webhook() {
  const messages: string[] = [];
  const blocked = new Set<string>();
  const server = createServer(async (request, response) => {
    const { node, text } = (await json(request)) as { node: string; text: string };
    if (!blocked.has(node)) messages.push(`${node}: ${text}`);
    response.writeHead(blocked.has(node) ? 503 : 200).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const body = { node: '{{ node }}', text: '{{ text }}' };
  return {
    messages,
    blocked,
    options: { webhook: { url, body }, group_wait: '500ms', shared_as: 'ops' },
  };
}

test('real agents take turns, and share what was reported', {
  tags: ['ci'],
  timeout: 120_000,
}, async () => {
  const { messages, blocked, options } = await webhook();
  await using cluster = await TestCluster.start(notify, { nodes: ['a', 'b', 'c'], options });
  const { client } = cluster.node('c');

  await client.updateTags({ set: { down: 'db' } });
  await vi.waitFor(() => expect(messages).not.toEqual([]), generous);
  blocked.add('a');
  await client.updateTags({ delete: ['down'] });
  await vi.waitFor(() => expect(messages.join()).toContain('no longer'), generous);

  expect(messages).toEqual(['a: db is down: 0 of 1 serving', 'b: db is no longer monitored']);
  expect(cluster.node('a').handler.problem).toContain('HTTP 503');
});

test('nodes that cannot tell whether they have the same channel each send', {
  tags: ['ci'],
  timeout: 120_000,
}, async () => {
  const { messages, options: shared } = await webhook();
  const { shared_as: _, ...options } = shared;
  await using cluster = await TestCluster.start(notify, { nodes: ['a', 'b'], options });

  await cluster.node('b').client.updateTags({ set: { down: 'db' } });

  const expected = ['a: db is down: 0 of 1 serving', 'b: db is down: 0 of 1 serving'];
  await vi.waitFor(() => expect(messages.toSorted()).toEqual(expected), generous);
});

test('a restarted agent reports the return of a node that it had reported as failed', {
  tags: ['ci'],
  timeout: 120_000,
}, async () => {
  const { messages, options } = await webhook();
  await using cluster = await TestCluster.start(notify, {
    nodes: ['monitor', { name: 'db-1', hasPlugin: false }],
    options: { ...options, failed_for: '1s' },
  });

  await cluster.node('db-1').stop();
  const counters = () => cluster.node('monitor').handler.counters;
  await vi.waitFor(() => expect(counters()).toMatchObject({ 'messages sent': 1 }), generous);
  await cluster.node('monitor').stop();
  await cluster.node('monitor').start();
  await cluster.node('db-1').start();
  await vi.waitFor(() => expect(messages).toHaveLength(2), generous);

  expect(messages).toEqual([
    expect.stringMatching(/^monitor: db-1 failed/),
    'monitor: db-1 is back',
  ]);
});
