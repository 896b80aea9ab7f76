// @module-tag ci
import type { KnownNode } from '@tserf/agent/experimental';
import { expect, test } from 'vitest';
import { minutes, seconds, VirtualCluster } from './virtual-cluster.js';

type Pool = NonNullable<KnownNode['pools']>[number];

const webServers = ['web-1', 'web-2', 'web-3'];

const running: Pool = {
  name: 'haproxy',
  service: 'notes',
  state: 'up',
  unused: [],
  isTruncated: false,
};

const dead: Pool = { ...running, state: 'down', reason: 'nothing listens on /run/haproxy.sock' };

const rejecting = (nodes: readonly string[]): Pool => ({
  ...running,
  unused: nodes.map((node) => ({ node, state: 'rejected', reason: 'it cannot connect' })),
});

/** Starts three web servers behind these balancers. Only web-1 sends alerts. */
async function start(...balancers: string[]): Promise<VirtualCluster> {
  const cluster = await VirtualCluster.start((node) => (node === 'web-1' ? 'ops' : undefined), {
    ...Object.fromEntries(balancers.map((name) => [name, []])),
    ...Object.fromEntries(webServers.map((name) => [name, ['notes']])),
  });
  for (const name of balancers) cluster.node(name).pools = [running];
  return cluster;
}

/** Starts three web servers behind lb-1. All nodes send alerts, and lb-1 is the first by name. */
async function startWithAllSending(): Promise<VirtualCluster> {
  const cluster = await VirtualCluster.start(() => 'ops', {
    'lb-1': [],
    ...Object.fromEntries(webServers.map((name) => [name, ['notes']])),
  });
  cluster.node('lb-1').pools = [running];
  await minutes(2);
  return cluster;
}

/** Restarts the agent of lb-1, during which the service is unknown for five seconds. */
async function restartBalancer(cluster: VirtualCluster): Promise<void> {
  await cluster.shutDown('lb-1');
  await seconds(5);
  await cluster.boot('lb-1');
}

/** Returns the messages of the next six minutes, by which time every grace period has expired. */
async function nextMessages(cluster: VirtualCluster): Promise<string[]> {
  await minutes(6);
  return cluster.takeMessages();
}

test.for([
  {
    cause: 'rejects one server',
    balancers: ['lb-1'],
    pool: rejecting(['web-2']),
    alert: 'notes: 2 of 3 serving; down on web-2 (haproxy on lb-1: it cannot connect)',
    recovery: 'notes: 3 of 3 serving; up again on web-2',
    incident: 'service notes on web-2',
  },
  {
    cause: 'rejects all servers',
    balancers: ['lb-1'],
    pool: rejecting(webServers),
    alert: 'notes is down: 0 of 3 serving (haproxy on lb-1: it cannot connect)',
    recovery: 'notes is up again: 3 of 3 serving',
    incident: 'outage notes',
  },
  {
    cause: 'is dead',
    balancers: ['lb-1'],
    pool: dead,
    alert: `notes is down: 0 of 3 serving (haproxy on lb-1 is not running: ${dead.reason})`,
    recovery: 'notes is up again: 3 of 3 serving',
    incident: 'outage notes',
  },
  {
    cause: 'is dead beside a live one',
    balancers: ['lb-1', 'lb-2'],
    pool: dead,
    alert: `warning for notes (balancer): haproxy on lb-1 is not running: ${dead.reason}`,
    recovery: 'resolved: warning for notes (balancer)',
    incident: 'warning balancer of notes',
  },
])(
  'one alert and one recovery message are sent if a balancer $cause',
  async ({ balancers, pool, alert, recovery, incident }) => {
    const cluster = await start(...balancers);
    cluster.node('lb-1').pools = [pool];
    expect(await nextMessages(cluster)).toEqual([alert]);

    cluster.node('lb-1').pools = [running];
    expect(await nextMessages(cluster)).toEqual([recovery]);
    expect(cluster.incidents).toEqual([`trigger ${incident}`, `resolve ${incident}`]);
  },
);

test('a rejection may be a restart for 30 seconds, but a dead balancer is reported at once', async () => {
  const cluster = await start('lb-1');
  await seconds(30);
  cluster.node('lb-1').pools = [rejecting(webServers)];
  await seconds(28);
  cluster.node('lb-1').pools = [running];
  expect(await nextMessages(cluster)).toEqual([]);

  cluster.node('lb-1').pools = [dead];
  await seconds(15);
  expect(cluster.takeMessages()).toEqual([expect.stringMatching(/^notes is down/)]);
});

test.for([
  ['failed', 'kill'],
  ['shut down', 'shutDown'],
] as const)(
  'the only balancer, whose agent has %s, produces one alert and one recovery message',
  async ([verb, stop]) => {
    const cluster = await start('lb-1');
    await cluster[stop]('lb-1');
    const messages = await nextMessages(cluster);
    expect(messages.map((text) => text.split('\n'))).toEqual([
      [
        'notes is in an unknown state, and may be up or down (a failure on web-1 and 2 more would go unnoticed: haproxy on lb-1 is silent, because its agent is gone or hangs)',
        expect.stringMatching(`^lb-1 ${verb} 4\\d seconds ago$`),
      ],
    ]);

    // The pool is back at once, but the node counts as back only when its own service has started.
    await cluster.boot('lb-1');
    cluster.node('lb-1').services = [{ name: 'proxy', condition: 'ready' }];
    cluster.setStarting('lb-1', true);
    await seconds(30);
    cluster.setStarting('lb-1', false);
    expect(await nextMessages(cluster)).toEqual([
      'lb-1 is back; proxy: 1 of 1 serving\nresolved: warning for notes (health)',
    ]);
  },
);

test('a balancer whose agent has failed beside a live one is reported like any node', async () => {
  const cluster = await start('lb-1', 'lb-2');
  await cluster.kill('lb-1');
  expect(await nextMessages(cluster)).toEqual(['lb-1 failed 1 minute ago']);

  await cluster.boot('lb-1');
  expect(await nextMessages(cluster)).toEqual(['lb-1 is back']);
});

test('the warning about a dead balancer is not resolved by the death of the other one', async () => {
  const cluster = await start('lb-1', 'lb-2');
  cluster.node('lb-1').pools = [dead];
  await nextMessages(cluster);

  cluster.node('lb-2').pools = [dead];
  expect(await nextMessages(cluster)).toEqual([expect.stringMatching(/^notes is down: .*$/)]);
  cluster.node('lb-2').pools = [running];
  expect(await nextMessages(cluster)).toEqual(['notes is up again: 3 of 3 serving']);
});

const rejectedAlert = 'notes is down: 0 of 3 serving (haproxy on lb-1: it cannot connect)';

test("a restart of the balancer's agent does not delay the alert, even if it is the sender", async () => {
  const cluster = await startWithAllSending();
  cluster.node('lb-1').pools = [rejecting(webServers)];
  await seconds(14);
  await restartBalancer(cluster);
  await seconds(25);
  expect(cluster.takeMessages()).toEqual([rejectedAlert]);
  expect(await nextMessages(cluster)).toEqual([]);
});

test('an outage is reported although the service keeps passing through unknown', async () => {
  const cluster = await startWithAllSending();
  cluster.node('lb-1').pools = [rejecting(webServers)];
  for (let round = 0; round < 5; round += 1) {
    await seconds(5);
    await restartBalancer(cluster);
  }
  expect(cluster.takeMessages()).toEqual([rejectedAlert]);
});

test('another node takes over from a silent sender although the outage is unknown at times', async () => {
  const cluster = await startWithAllSending();
  // The first sender keeps answering its peers, but doesn't see the outage.
  cluster.node('lb-1').lost = webServers;
  for (let round = 0; round < 8; round += 1) {
    cluster.node('lb-1').pools = [dead];
    await seconds(8);
    cluster.node('lb-1').pools = [{ ...running, state: 'unknown' }];
    await seconds(4);
  }
  expect(cluster.takeMessages().filter((text) => text.startsWith('notes is down'))).toHaveLength(1);
});

test('an outage that becomes unknown is reported as such, and nothing suggests that it is over', async () => {
  const cluster = await startWithAllSending();
  cluster.node('lb-1').pools = [dead];
  await seconds(25);
  expect(cluster.takeMessages()).toEqual([expect.stringMatching(/^notes is down/)]);

  // The recovery is too short to be reported.
  cluster.node('lb-1').pools = [running];
  await seconds(2);
  await cluster.kill('lb-1');
  expect(await nextMessages(cluster)).toEqual([
    expect.stringMatching(/^notes is in an unknown state, and may be up or down \(.*\nlb-1 failed/),
  ]);

  cluster.node('lb-1').pools = [rejecting(webServers)];
  await cluster.boot('lb-1');
  expect(await nextMessages(cluster)).toEqual([
    'lb-1 is back\nnotes is still down: 0 of 3 serving',
  ]);
  expect(cluster.incidents).not.toContain('resolve outage notes');

  cluster.node('lb-1').pools = [running];
  expect(await nextMessages(cluster)).toEqual([
    'notes is up again: 3 of 3 serving\nresolved: warning for notes (health)',
  ]);
});

test('a site that may be down is reported, until its servers are in maintenance', async () => {
  const cluster = await VirtualCluster.start((node) => (node === 'ops' ? 'ops' : undefined), {
    ops: [],
    'web-1': ['notes'],
  });
  cluster.node('web-1').pools = [running];
  await minutes(2);

  await cluster.kill('web-1');
  await seconds(25);
  expect(cluster.takeMessages()).toEqual([
    expect.stringMatching(/^notes may be down: .*is silent.*\nweb-1 failed/),
  ]);

  const untilMs = Date.now() + 3_600_000;
  cluster.records = [{ type: 'maintenance', node: 'web-1', by: 'ada', atMs: Date.now(), untilMs }];
  expect(await nextMessages(cluster)).toEqual([expect.stringMatching(/^notes is in maintenance/)]);
  expect(cluster.incidents).toEqual(['trigger outage notes', 'resolve outage notes']);
});

test('a warning about an unreadable balancer does not swallow a possible outage', async () => {
  const cluster = await start('lb-1');
  cluster.node('lb-1').pools = [{ ...running, state: 'unknown', reason: 'cannot read it' }];
  expect(await nextMessages(cluster)).toEqual([expect.stringContaining('in an unknown state')]);

  for (const node of webServers) cluster.setTags(node, { drain: 'notes' });

  expect(await nextMessages(cluster)).toEqual([expect.stringMatching(/^notes may be down/)]);
});

test('a possible outage is reported again, once, when it is certain', async () => {
  const cluster = await start('lb-1');
  cluster.node('lb-1').pools = [{ ...running, state: 'unknown', reason: 'cannot read it' }];
  await nextMessages(cluster);
  for (const node of webServers) cluster.setTags(node, { drain: 'notes' });
  expect(await nextMessages(cluster)).toEqual([expect.stringMatching(/^notes may be down/)]);

  for (const node of webServers) cluster.setTags(node, { down: 'notes' });
  cluster.node('lb-1').pools = [running];
  await minutes(10);

  const outages = cluster.takeMessages().filter((text) => text.includes('notes is down:'));
  expect(outages).toEqual([expect.not.stringContaining('flapping')]);
});

test('a failure during a change is reported only after 30 seconds', async () => {
  const cluster = await start('lb-1');
  await minutes(2);
  cluster.node('web-2').services = [{ name: 'notes', condition: 'ready', interim: 'failing' }];

  await seconds(29);
  expect(cluster.takeMessages()).toEqual([]);
  await seconds(20);
  expect(cluster.takeMessages()).toEqual([expect.stringContaining('down on web-2')]);
});

test('a repair that works only while it is drained is no recovery', async () => {
  const cluster = await start('lb-1');
  cluster.setTags('web-2', { down: 'notes' });
  expect(await nextMessages(cluster)).toHaveLength(1);

  cluster.setTags('web-2', { down: 'notes', drain: 'notes' });
  cluster.node('web-2').services = [{ name: 'notes', condition: 'ready', interim: 'passing' }];
  await seconds(60);
  cluster.setTags('web-2', { down: 'notes' });
  cluster.node('web-2').services = [{ name: 'notes', condition: 'ready' }];

  expect(await nextMessages(cluster)).toEqual([]);
});
