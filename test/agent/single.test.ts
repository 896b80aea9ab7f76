// @module-tag ci
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { expect, test } from 'vitest';
import { recentOutput } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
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

  const handled = () => new Set(cluster.runs.map(({ payload }) => payload));
  await eventually(() => expect(handled().size).toBe(1_000), { withinMs: 60_000 }).catch(
    (cause) => {
      throw new Error(recentOutput([...cluster.agents.values()]), { cause });
    },
  );
  await sleep(2_000);
  // The owner was lost four times, with one event in progress and perhaps one just finished.
  expect(cluster.runs.length - 1_000).toBeLessThanOrEqual(2 * 4);
  expect(new Set(cluster.runs.map(({ node }) => node))).toEqual(new Set(candidates));
}, 180_000);
