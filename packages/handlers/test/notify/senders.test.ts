// @module-tag ci

import { TserfError } from '@tserf/agent/plugin';
import { expect, test } from 'vitest';
import { RetryLaterError } from '../../src/notify/channels/channel.js';
import { minutes, seconds, VirtualCluster } from './virtual-cluster.js';

const dbDown = 'db is down: 0 of 1 serving (refused)';
const dbUp = 'db is up again: 1 of 1 serving';
const event = { id: '1', topic: 'event deploy', text: 'v1' };

const sendersOf = ({ delivered }: VirtualCluster) => delivered.map(({ from }) => from);

test('when many nodes share a channel, only one sends each alert and event', async () => {
  const web = Array.from({ length: 10 }, (_, index) => [`web-${index}`, []]);
  const cluster = await VirtualCluster.start(undefined, {
    'db-1': ['db'],
    ...Object.fromEntries(web),
  });
  cluster.setTags('db-1', { down: 'db' });
  cluster.broadcast(event);
  await minutes(3);
  expect(cluster.takeMessages().join('\n').split('\n').sort()).toEqual([
    dbDown,
    'event deploy: v1',
  ]);
  expect(new Set(sendersOf(cluster))).toEqual(new Set(['db-1']));
});

test('a sender waits as long as the service has asked', async () => {
  const cluster = await VirtualCluster.start(undefined, { 'db-1': ['db'] });
  cluster.node('db-1').routeError = new RetryLaterError('HTTP 429', 120_000);
  cluster.setTags('db-1', { down: 'db' });
  await seconds(15);
  cluster.node('db-1').routeError = undefined;
  await seconds(110);
  expect(cluster.takeMessages()).toEqual([]);
  await seconds(20);
  expect(cluster.takeMessages()).toEqual([dbDown]);
});

test('nodes with different channels each send their own', async () => {
  const cluster = await VirtualCluster.start((node) => node.slice(0, 2));
  cluster.setTags('db-1', { down: 'db' });
  await seconds(12);
  expect(sendersOf(cluster).sort()).toEqual(['balancer', 'db-1', 'web-1']);
});

test('when the sender dies, the next node reports it, and the sender does not repeat the alert', async () => {
  const cluster = await VirtualCluster.start();
  await cluster.kill('balancer');
  await minutes(2);
  await cluster.boot('balancer');
  await minutes(3);
  expect(cluster.takeMessages()).toEqual(['balancer failed 1 minute ago', 'balancer is back']);
});

test('the next sender delivers what the previous one had not sent before it died', async () => {
  const cluster = await VirtualCluster.start();
  cluster.setTags('db-1', { down: 'db' });
  cluster.broadcast(event);
  await seconds(7);
  await cluster.kill('balancer');
  await seconds(5);
  expect(cluster.takeMessages()).toEqual([
    expect.stringMatching(/^db is down.*\nbalancer failed.*\nevent deploy: v1$/),
  ]);
});

test('the next sender reports the recovery for an alert that the previous one sent', async () => {
  const cluster = await VirtualCluster.start();
  cluster.setTags('db-1', { down: 'db' });
  await seconds(12);
  await cluster.shutDown('balancer');
  cluster.setTags('db-1', {});
  await minutes(1);
  expect(cluster.takeMessages()).toEqual([dbDown, dbUp]);
  expect(sendersOf(cluster)).toEqual(['balancer', 'db-1']);
  expect(cluster.incidents).toEqual(['trigger outage db', 'resolve outage db']);
});

test('the only sender neither repeats an alert after a restart, nor misses the recovery', async () => {
  const cluster = await VirtualCluster.start((node) => (node === 'web-3' ? 'ops' : undefined));
  await cluster.kill('web-1');
  await minutes(1.5);
  await cluster.stopAgent('web-3');
  await cluster.boot('web-3');
  await minutes(1.5);
  await cluster.stopAgent('web-3');
  await cluster.boot('web-1');
  await cluster.boot('web-3');
  await minutes(1);
  expect(cluster.takeMessages()).toEqual([
    'web-1 failed 1 minute ago; notes: 2 of 3 serving',
    'web-1 is back; notes: 3 of 3 serving',
  ]);
});

test('a failed node that the restarted sender has forgotten is reported when it is back, not as removed', async () => {
  const cluster = await VirtualCluster.start((node) => (node === 'web-3' ? 'ops' : undefined));
  await cluster.kill('balancer');
  await minutes(1.5);
  const balancer = cluster.node('balancer');
  await cluster.stopAgent('web-3');
  cluster.nodes.delete('balancer');
  await cluster.boot('web-3');
  await minutes(5);
  cluster.nodes.set('balancer', balancer);
  await cluster.boot('balancer');
  await minutes(1);
  expect(cluster.takeMessages()).toEqual(['balancer failed 1 minute ago', 'balancer is back']);
});

test.each([
  ['is broken', new Error('no route to host')],
  ['ends at a proxy that refuses it', new TserfError('DENIED', 'HTTP 403')],
])('if the route of the first nodes %s, a node with a route sends', async (_, error) => {
  const cluster = await VirtualCluster.start();
  for (const name of ['balancer', 'db-1', 'web-1', 'web-2']) cluster.node(name).routeError = error;
  cluster.setTags('db-1', { down: 'db' });
  await seconds(30);
  expect(cluster.takeMessages()).toEqual([dbDown]);
  // Their routes recover, which must not cause duplicates.
  for (const node of cluster.nodes.values()) node.routeError = undefined;
  cluster.setTags('db-1', {});
  await minutes(3);
  expect(cluster.takeMessages()).toEqual([dbUp]);
  expect(sendersOf(cluster)).toEqual(['web-3', 'web-3']);
});

test('when the channel recovers from its own outage, one node sends what is missing', async () => {
  const cluster = await VirtualCluster.start();
  for (const node of cluster.nodes.values()) node.routeError = new Error('HTTP 503');
  cluster.setTags('db-1', { down: 'db' });
  await minutes(2);
  for (const node of cluster.nodes.values()) node.routeError = undefined;
  await minutes(3);
  expect(cluster.takeMessages()).toEqual([dbDown]);
});

test('a message that is refused from every node is dropped once', async () => {
  const cluster = await VirtualCluster.start();
  for (const node of cluster.nodes.values()) node.routeError = new TserfError('DENIED', 'HTTP 400');
  cluster.broadcast(event);
  await minutes(3);
  expect(cluster.dropped).toBe(1);
});

test('a node in maintenance lets other nodes send', async () => {
  const cluster = await VirtualCluster.start();
  const atMs = Date.now();
  cluster.records = [{ type: 'maintenance', node: 'balancer', by: 'ada', atMs, untilMs: atMs * 2 }];
  cluster.setTags('db-1', { down: 'db' });
  await seconds(20);
  expect(sendersOf(cluster)).toEqual(['db-1']);
});

test('a sender that claims to be ready but sends nothing only delays the alert', async () => {
  const cluster = await VirtualCluster.start();
  // The first node in line doesn't see what the others see.
  for (const { name, agent } of cluster.nodes.values())
    if (name !== 'balancer') agent?.sender.add(event);
  await seconds(35);
  expect(cluster.takeMessages()).toEqual([]);
  await minutes(3);
  expect(cluster.takeMessages()).toEqual(['event deploy: v1']);
});

test('a node that stops leaves its events to the others, and the last one sends them', async () => {
  const cluster = await VirtualCluster.start(undefined, { a: [], b: [] });
  cluster.broadcast(event);
  await cluster.stopAgent('a');
  expect(cluster.takeMessages()).toEqual([]);
  await cluster.stopAgent('b');
  expect(cluster.takeMessages()).toEqual(['event deploy: v1']);
});

test.each(['balancer', 'web-3'])('%s says once that it is cut off', async (node) => {
  const cluster = await VirtualCluster.start();
  await cluster.cutOff(node);
  await minutes(7);
  expect(cluster.takeMessages()).toEqual([
    expect.stringContaining(`${node} failed 1 minute ago`),
    expect.stringMatching(
      /^\S+ cannot reach any other node \(.*db-1.*\): either it is cut off from the network, or they are all down$/,
    ),
  ]);
  await cluster.boot(node);
  await minutes(3);
  expect(cluster.takeMessages()).toEqual([expect.stringMatching(`^${node} is back[^\\n]*$`)]);
  expect(cluster.incidents.slice(2)).toEqual([`resolve isolation ${node}`, `resolve node ${node}`]);
});

test('a node that was also cut off from the channel sends nothing afterward', async () => {
  const cluster = await VirtualCluster.start();
  cluster.node('balancer').routeError = new Error('no route to host');
  await cluster.cutOff('balancer');
  await minutes(3);
  await cluster.boot('balancer');
  await minutes(3);
  expect(cluster.takeMessages()).toEqual(['balancer failed 1 minute ago', 'balancer is back']);
});

test('a peer with an entry from the far future cannot silence the others', async () => {
  const cluster = await VirtualCluster.start();
  await cluster.stopAgent('web-3');
  const entry = { subject: { type: 'outage', service: 'db' }, atMs: Number.MAX_SAFE_INTEGER };
  cluster.node('web-3').disk = JSON.stringify({ entries: [entry], notices: [] });
  await cluster.boot('web-3');
  await seconds(10);
  await cluster.stopAgent('web-3');

  cluster.setTags('db-1', { down: 'db' });
  await minutes(2);
  expect(cluster.takeMessages()).toEqual([dbDown]);
});

test('a malformed request gets no ledger, and does not split up the senders', async () => {
  const cluster = await VirtualCluster.start((node) => (node === 'web-3' ? undefined : 'ops'));
  const respond = (text: string) =>
    cluster.node('balancer').agent?.respond({ from: 'web-3', text });

  for (const text of ['', '{', '[]', '{"digest":5}']) expect(respond(text)).toBeNull();

  cluster.setTags('db-1', { down: 'db' });
  await minutes(3);
  expect(cluster.takeMessages()).toEqual([dbDown]);
});

test('the other nodes heed the pause that the service has asked one for, but not for ever', async () => {
  const cluster = await VirtualCluster.start();
  cluster.node('balancer').routeError = new RetryLaterError('HTTP 429', 3_600_000);

  cluster.setTags('db-1', { down: 'db' });

  await minutes(4);
  expect(cluster.takeMessages()).toEqual([]);
  await minutes(2);
  expect(cluster.takeMessages()).toEqual([dbDown]);
  cluster.broadcast(event);
  await minutes(1);
  expect(cluster.takeMessages()).toEqual(['event deploy: v1']);
});

test('a lost trigger is resolved even if its retry has become part of another incident', async () => {
  const cluster = await VirtualCluster.start(undefined, { 'db-1': ['api', 'db'] });
  cluster.node('db-1').routeError = new Error('no response');
  cluster.setTags('db-1', { down: 'db' });
  await seconds(15);
  cluster.node('db-1').routeError = undefined;

  for (const tags of [{ down: 'api,db' }, {}]) {
    cluster.setTags('db-1', tags);
    await minutes(3);
  }

  expect(cluster.incidents).toEqual([
    'trigger outage api',
    'resolve outage api',
    'resolve outage db',
  ]);
});

test('an incident is resolved even if the response to its trigger was lost', async () => {
  const cluster = await VirtualCluster.start(undefined, { 'db-1': ['db'] });
  cluster.node('db-1').routeError = new Error('no response');
  cluster.setTags('db-1', { down: 'db' });
  await seconds(15);

  cluster.node('db-1').routeError = undefined;
  cluster.setTags('db-1', {});
  await minutes(2);

  expect(cluster.incidents).toContain('resolve outage db');
});

test('an incident from before the cluster was named is resolved, and later ones only by that name', async () => {
  const cluster = await VirtualCluster.start(undefined, { 'db-1': ['db'] });
  const setDown = async (down: string) => {
    cluster.setTags('db-1', down ? { down } : {});
    await minutes(10);
  };
  await setDown('db');
  await cluster.stopAgent('db-1');
  cluster.name = 'staging';
  await cluster.boot('db-1');

  for (const down of ['', 'db', '']) await setDown(down);

  expect(cluster.incidents).toEqual([
    'trigger outage db',
    'resolve outage db',
    'resolve outage db in staging',
    'trigger outage db in staging',
    'resolve outage db in staging',
  ]);
});
