// @module-tag ci
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Client } from '@tserf/client';
import { Cluster } from '@tserf/core';
import { expect, test } from 'vitest';
import { call, recentOutput, tserf } from '../harness/agents.ts';
import { line, SingleCluster } from '../harness/single-cluster.ts';

const [sender, ...candidates] = line;
const [owner, second] = candidates;

test('1,000 events of a `single` handler are handled through restarts, leaves, a reload and a crash', async () => {
  await using cluster = new SingleCluster();
  // The sender ranks first, but has no handler.
  for (const node of [...candidates, sender]) {
    cluster.configure(node, node === sender ? undefined : {});
    await cluster.start(node);
  }
  await cluster.untilAllAreAlive();
  await using client = await Client.connect({ address: cluster.get(sender).rpc });
  const restart = (node: string, signal: NodeJS.Signals) => async () => {
    await cluster.stop(node, signal);
    await cluster.start(node);
    await cluster.untilAllAreAlive();
  };
  const reload = (entry?: object) => async () => {
    cluster.configure(owner, entry);
    cluster.get(owner).process.signal('SIGHUP');
    await sleep(500);
  };
  const faults = [
    ...candidates.map((node) => restart(node, 'SIGTERM')),
    // A node that has left is not contacted again, so the one without a seed can't take part.
    ...candidates.slice(1).map((node) => restart(node, 'SIGINT')),
    reload({ timeout: '1m' }),
    reload(),
    restart(second, 'SIGINT'),
    reload({}),
    restart(owner, 'SIGKILL'),
  ];

  let count = 0;
  const send = async (events: number, pauseMs: number) => {
    for (const end = count + events; count < end; await sleep(pauseMs))
      await client.event('job', `${++count}`, { coalesce: true });
  };
  for (const fault of faults) {
    await send(40, 0);
    await Promise.all([fault(), send(60, 15)]);
  }

  const missing = () => {
    const handled = new Set(cluster.runs.map(({ payload }) => Number(payload)));
    return Array.from({ length: 1_000 }, (_, index) => index + 1).filter((n) => !handled.has(n));
  };
  await whileItFalls(() => missing().length);
  const output = recentOutput([...cluster.agents.values()], 2_000);
  expect(missing(), output.replace(/^.*Received event.*\n?/gm, '')).toEqual([]);
  await sleep(2_000);
  // The owner was lost four times, with one event in progress and perhaps one just finished.
  expect(cluster.runs.length - 1_000).toBeLessThanOrEqual(2 * 4);
  expect(new Set(cluster.runs.map(({ node }) => node))).toEqual(new Set(candidates));
});

test('`event -wait` leaves out a library member', async () => {
  await using cluster = new SingleCluster();
  await using _library = await startWithLibrary(cluster);
  const { rpc } = cluster.get(owner);

  const { code, stdout, stderr } = await call(tserf, 'event', `-rpc-addr=${rpc}`, '-wait', 'job');

  expect(stdout).toContain(`${owner}: job succeeded`);
  expect(stderr).toContain('Leaving out 1 member without a tserf agent: library');
  expect(code).toBe(0);
});

test('a fast plugin with `single` gets a whole burst', { tags: ['nightly'] }, async () => {
  await using cluster = new SingleCluster();
  await using library = await startWithLibrary(cluster);
  const { rpc } = cluster.get(owner);
  await using client = await Client.connect({ address: rpc });

  await Promise.all(Array.from({ length: 10_000 }, () => library.event('job', 'x'.repeat(400))));

  await whileItFalls(async () => 10_000 - ((await client.handlers())[0]?.succeeded ?? 0));
  expect(await client.handlers()).toMatchObject([{ succeeded: 10_000, dropped: 0 }]);
});

/** Waits until no work is left, or none has been done for a minute. The machine's load sets the pace. */
async function whileItFalls(remaining: () => number | Promise<number>): Promise<void> {
  let least = { count: Number.POSITIVE_INFINITY, atMs: performance.now() };
  for (; least.count > 0 && performance.now() - least.atMs < 60_000; await sleep(250)) {
    const count = await remaining();
    if (count < least.count) least = { count, atMs: performance.now() };
  }
}

/** Starts two candidates with a plugin that does nothing, and returns a library member beside them. */
async function startWithLibrary(cluster: SingleCluster): Promise<Cluster> {
  const use = fileURLToPath(new URL('fixtures/idle-plugin.mjs', import.meta.url));
  for (const node of [owner, second]) {
    cluster.configure(node, { script: undefined, use });
    await cluster.start(node);
  }
  await cluster.untilAllAreAlive();
  return Cluster.start({ node: 'library', bind: '127.0.0.1:0', join: [cluster.get(owner).gossip] });
}
