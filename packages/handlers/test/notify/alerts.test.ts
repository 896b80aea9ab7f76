import { describe, expect, test } from 'vitest';
import { minutes, seconds, VirtualCluster } from './virtual-cluster.js';

const fullDisk = { name: 'disk', message: '93 % full' };

const webServers = ['web-1', 'web-2', 'web-3'];

/** What is sent doesn't depend on the number of senders, so these tests have one. */
const start = () => VirtualCluster.start((node) => (node === 'balancer' ? 'secret' : undefined));

function beginMaintenance(cluster: VirtualCluster, node: string, forMinutes: number): void {
  const atMs = Date.now();
  const untilMs = atMs + forMinutes * 60_000;
  cluster.records.push({ type: 'maintenance', node, by: 'ada', atMs, untilMs });
}

describe('a single cause produces one alert and one recovery message', () => {
  test('a database that stops, and the apps that fail and recover after it', async () => {
    const cluster = await start();
    cluster.setTags('db-1', { down: 'db' });
    for (const node of webServers) {
      await seconds(7);
      cluster.setTags(node, { down: 'notes' });
    }
    await minutes(2);
    expect(cluster.takeMessages()).toEqual([
      'db is down: 0 of 1 serving (refused)\nnotes is down: 0 of 3 serving (refused)',
    ]);

    for (const node of ['db-1', ...webServers]) {
      cluster.setTags(node, {});
      await seconds(15);
    }
    await minutes(2);
    expect(cluster.takeMessages()).toEqual([
      'db is up again: 1 of 1 serving\nnotes is up again: 3 of 3 serving',
    ]);
    expect(cluster.incidents).toEqual(['trigger outage db', 'resolve outage db']);
  });

  test('a node that shuts down and stays off, and whose service starts slowly', async () => {
    const cluster = await start();
    await cluster.shutDown('web-2');
    await minutes(4.9);
    expect(cluster.takeMessages()).toEqual([]);
    await minutes(2);
    expect(cluster.takeMessages()).toEqual([
      'web-2 shut down 5 minutes ago; notes: 2 of 3 serving',
    ]);

    await cluster.boot('web-2');
    cluster.setStarting('web-2', true);
    await seconds(50);
    expect(cluster.takeMessages()).toEqual([]);
    cluster.setStarting('web-2', false);
    await minutes(2);
    expect(cluster.takeMessages()).toEqual(['web-2 is back; notes: 3 of 3 serving']);
  });

  test("the failure of a service's only node, which is reported immediately", async () => {
    const cluster = await start();
    await cluster.kill('db-1');
    await seconds(12);
    expect(cluster.takeMessages()).toEqual([
      expect.stringMatching(/^db is down: 0 of 1 serving\ndb-1 failed 1\d seconds ago$/),
    ]);
    await minutes(2);
    await cluster.boot('db-1');
    await minutes(2);
    expect(cluster.takeMessages()).toEqual(['db is up again: 1 of 1 serving\ndb-1 is back']);
  });

  test('a shutdown that takes other services down before its grace period expires', async () => {
    const cluster = await start();
    await cluster.shutDown('db-1');
    for (const node of webServers) cluster.setTags(node, { down: 'notes' });
    await minutes(7);
    expect(cluster.takeMessages()).toEqual([
      expect.stringMatching(/^db is down: .*\nnotes is down: .*\ndb-1 shut down \d+ seconds ago$/),
    ]);
  });
});

describe('nothing is sent for', () => {
  test.each([
    ['a reboot', 'shutDown', 240],
    ['a reset', 'kill', 45],
  ] as const)('%s, with a slow start', async (_, stop, awaySeconds) => {
    const cluster = await start();
    await cluster[stop]('web-2');
    await seconds(awaySeconds);
    await cluster.boot('web-2');
    cluster.setStarting('web-2', true);
    await seconds(55);
    cluster.setStarting('web-2', false);
    await minutes(2);
    expect(cluster.takeMessages()).toEqual([]);
  });

  test("draining a service's only node, until the grace period expires", async () => {
    const cluster = await start();
    cluster.setTags('db-1', { drain: 'db' });
    await minutes(4);
    expect(cluster.takeMessages()).toEqual([]);

    await minutes(2);
    expect(cluster.takeMessages()).toEqual([expect.stringContaining('db is down: 0 of 1 serving')]);
  });

  test('ephemeral nodes that shut down, and retired nodes', async () => {
    const cluster = await start();
    cluster.node('web-1').isEphemeral = true;
    await cluster.shutDown('web-1');
    cluster.records.push({ type: 'retired', node: 'web-2', by: 'ada', atMs: Date.now() });
    await cluster.kill('web-2');
    await minutes(7);
    expect(cluster.takeMessages()).toEqual([]);
  });

  test('a node in maintenance, until that expires while it is still broken', async () => {
    const cluster = await start();
    beginMaintenance(cluster, 'web-2', 10);
    cluster.setTags('web-2', { down: 'notes' });
    cluster.node('web-2').warnings = [fullDisk];
    await minutes(1);
    await cluster.shutDown('web-2');
    await minutes(8.5);
    expect(cluster.takeMessages()).toEqual([]);
    await minutes(1);
    expect(cluster.takeMessages()).toEqual([
      'web-2 shut down 9 minutes ago; notes: 2 of 3 serving',
    ]);
  });
});

test('an alert is closed when its node is retired or in maintenance, or its service removed', async () => {
  const cluster = await start();
  await cluster.kill('web-2');
  await minutes(1.5);
  cluster.records.push({ type: 'retired', node: 'web-2', by: 'ada', atMs: Date.now() });
  await minutes(1);
  cluster.setTags('db-1', { down: 'db' });
  await minutes(1);
  Object.assign(cluster.node('db-1'), { tags: {}, services: [] });
  await minutes(1);
  await cluster.kill('web-1');
  await minutes(1.5);
  beginMaintenance(cluster, 'web-1', 60);
  await minutes(1);

  expect(cluster.takeMessages()).toEqual([
    'web-2 failed 1 minute ago; notes: 2 of 3 serving',
    'web-2 was removed',
    'db is down: 0 of 1 serving (refused)',
    'db is no longer monitored',
    'web-1 failed 1 minute ago; notes: 1 of 2 serving',
    'web-1 is in maintenance; notes: 1 of 2 serving',
  ]);
  expect(cluster.incidents).toEqual(
    ['node web-2', 'outage db', 'node web-1'].flatMap((key) => [
      `trigger ${key}`,
      `resolve ${key}`,
    ]),
  );
});

test('the end of an outage is reported even if one node stays down, which keeps an incident open', async () => {
  const cluster = await start();
  for (const node of webServers) cluster.setTags(node, { down: 'notes' });
  await minutes(1);
  cluster.setTags('web-1', {});
  cluster.setTags('web-2', {});
  await minutes(2);
  cluster.setTags('web-3', {});
  await minutes(1);

  expect(cluster.takeMessages().slice(1)).toEqual([
    'notes is up again: 2 of 3 serving',
    'notes: 3 of 3 serving; up again on web-3',
  ]);
  expect(cluster.incidents).toEqual([
    'trigger outage notes',
    'trigger service notes on web-3',
    'resolve outage notes',
    'resolve service notes on web-3',
  ]);
});

test('a flapping service sends a few messages, and no other problem waits for it', async () => {
  const cluster = await start();
  for (let round = 0; round < 8; round += 1) {
    cluster.setTags('web-1', { down: 'notes' });
    await seconds(20);
    cluster.setTags('web-1', {});
    await seconds(20);
  }
  cluster.node('web-2').warnings = [fullDisk];
  await minutes(6);

  expect(cluster.takeMessages()).toEqual([
    'notes: 2 of 3 serving; down on web-1 (refused)',
    'notes: 3 of 3 serving; up again on web-1',
    'notes: 2 of 3 serving; down on web-1 (refused); flapping',
    'warning on web-2 (disk): 93 % full',
    'notes: 3 of 3 serving; up again on web-1',
  ]);
});

test('a node that keeps failing briefly is reported', async () => {
  const cluster = await start();
  for (let round = 0; round < 5; round += 1) {
    await cluster.kill('web-1');
    await seconds(20);
    await cluster.boot('web-1');
    await seconds(20);
  }
  expect(cluster.takeMessages()).toEqual([expect.stringMatching(/^web-1 failed .*; flapping$/)]);
});

test('a reboot does not resolve a warning', async () => {
  const cluster = await start();
  cluster.node('web-1').warnings = [fullDisk];
  await minutes(1);
  await cluster.shutDown('web-1');
  await minutes(1);
  await cluster.boot('web-1');
  await minutes(1);
  expect(cluster.takeMessages()).toEqual(['warning on web-1 (disk): 93 % full']);
  cluster.node('web-1').warnings = [];
  await minutes(1);
  expect(cluster.takeMessages()).toEqual(['resolved: warning on web-1 (disk)']);
});

test("a reload does not resolve a handler's warning, which takes a while to return", async () => {
  const cluster = await start();
  const warnings = [{ ...fullDisk, name: 'handler.dns' }];
  cluster.node('web-1').warnings = warnings;
  await minutes(1);
  cluster.node('web-1').warnings = [];
  await seconds(20);
  cluster.node('web-1').warnings = warnings;
  await minutes(1);
  expect(cluster.takeMessages()).toEqual([expect.stringMatching(/^warning on web-1/)]);
});

test('an outage that ends while the channel is unreachable is still mentioned', async () => {
  const cluster = await start();
  cluster.node('balancer').routeError = new Error('no route to host');
  cluster.setTags('db-1', { down: 'db' });
  await minutes(2);
  cluster.setTags('db-1', {});
  await minutes(1);
  cluster.node('balancer').routeError = undefined;
  await minutes(2);
  expect(cluster.takeMessages()).toEqual([
    'db is up again: 1 of 1 serving\nThe alert could not be delivered in time.',
  ]);
});

test('a repeated event waits for its quiet period, and other events do not', async () => {
  const cluster = await start();
  for (const [id, text] of ['failed', 'failed', 'failed'].entries()) {
    cluster.broadcast({ id: `${id}`, topic: 'event backup', text });
    await seconds(20);
  }
  cluster.broadcast({ id: 'other', topic: 'event deploy', text: 'v1' });
  await minutes(5);
  expect(cluster.takeMessages()).toEqual([
    'event backup: failed',
    'event deploy: v1',
    'event backup: failed 2 times',
  ]);
});

test('a service whose health stays unknown is reported, unless it simply has no check', async () => {
  const cluster = await start();
  const notes = { name: 'notes', condition: 'ready' } as const;
  cluster.node('db-1').services = [{ name: 'db', condition: 'ready', doubt: 'no-check' }];
  cluster.node('web-1').services = [{ ...notes, doubt: 'inconclusive' }];
  await seconds(30);
  expect(cluster.takeMessages()).toEqual([]);
  await minutes(1);
  cluster.node('web-1').services = [notes];
  await minutes(1);

  expect(cluster.takeMessages()).toEqual([
    'warning for notes (health): a failure on web-1 would go unnoticed: its checks are inconclusive',
    'resolved: warning for notes (health)',
  ]);
});
