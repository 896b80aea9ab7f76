// @module-tag nightly
// @module-tag needs/history
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { expect, test } from 'vitest';
import { type CommandLine, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { releasedClone } from '../harness/released.ts';
import { line, SingleCluster } from '../harness/single-cluster.ts';

const [owner, standby] = line;

test('an old agent stays the owner of a `single` handler, and its upgrade repeats no event', async () => {
  const { tserf: path } = await releasedClone('c8ce94a5');
  const old: CommandLine = { kind: 'tserf', command: process.execPath, before: [path] };
  await using cluster = new SingleCluster();
  for (const node of [standby, owner]) {
    cluster.configure(node, {});
    await cluster.start(node, [], node === owner ? old : tserf);
  }
  await cluster.untilAllAreAlive();
  const send = (payload: string) =>
    call(
      tserf,
      'event',
      `-rpc-addr=${cluster.get(standby).rpc}`,
      '-coalesce=false',
      'job',
      payload,
    );
  const untilRuns = (count: number) =>
    eventually(() => expect(cluster.runs).toHaveLength(count), { withinMs: 30_000 });
  for (const payload of ['1', '2', '3']) await send(payload);
  await untilRuns(3);

  await cluster.stop(owner, 'SIGTERM');
  await send('4');
  await cluster.start(owner, ['-replay']);
  await cluster.untilAllAreAlive();
  await send('5');
  await untilRuns(5);
  // A run is recorded as it starts, and one that is in progress during a leave may be repeated.
  await using client = await Client.connect({ address: cluster.get(owner).rpc });
  await eventually(async () => expect(await client.handlers()).toMatchObject([{ running: 0 }]), {
    withinMs: 30_000,
  });
  await cluster.stop(owner, 'SIGINT');
  await send('6');
  await untilRuns(6);
  await sleep(2_000);

  expect(cluster.runs.map(({ payload }) => payload)).toEqual([...'123456']);
  expect(cluster.runs.slice(0, 3).map(({ node }) => node)).toEqual([owner, owner, owner]);
  expect(cluster.runs[5]?.node).toBe(standby);
}, 900_000);
