import { serviceKey } from '@tserf/agent/experimental';
import { expect, test } from 'vitest';
import { rolloutResult } from '../../src/commands/follow.js';
import { verdictOf } from '../../src/coordinator/report.js';
import type { NodeState } from '../../src/protocol/progress.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

test.for<[NodeState, result: string]>([
  ['unchanged', 'succeeded'],
  ['skipped', 'succeeded'],
  ['unreachable', 'incomplete'],
  ['rejected', 'incomplete'],
  ['still-down', 'incomplete'],
  ['failed', 'incomplete'],
])('a committed rollout with a node that is %s: %s', ([state, result]) => {
  expect(verdictOf([{ name: 'web-1', state }]).result).toBe(result);
});

test('lasting rejections stop a rollout before its migration, as its dry run predicts', async () => {
  const { world, web, client, deploy, versions } = await runningCluster(3, { migrateMs: second });
  for (const machine of web.slice(0, 2)) machine.refusal = 'the version has other content';
  const plan = { maxFailures: 1 };

  const dryRun = await world.finish(client.dryRun('shop', '2', { plan }));
  const { end } = await deploy('2', { plan });

  expect(dryRun).toMatchObject({ hasTooManyFailures: true, batches: [], migration: 'blocked' });
  expect(end).toMatchObject({
    code: 'rejected',
    reason: expect.stringContaining('-max-failures=2'),
  });
  expect([versions(), world.database.log]).toEqual([['1', '1', '1'], ['1 on web-1']]);
});

test.for(['nodes-left-out', 'unconfirmed'])(
  'the exit code, the event and the history agree on the outcome %s',
  async (code) => {
    const { world, web, deploy } = await runningCluster(3);
    if (code === 'nodes-left-out') web[1].refusal = 'wrong architecture';
    else world.network.drops = ({ name, to }) => name === 'commit' && to !== web[0];

    const progress = await deploy('2', { plan: { maxFailures: 1 } });

    const incomplete = { result: 'incomplete' };
    expect(progress.end?.code).toBe(code);
    expect(rolloutResult(progress)).toMatchObject({ exitCode: 1, json: incomplete });
    expect(world.monitor.announcements.at(-1)).toMatchObject(incomplete);
    expect(web[0].engine().parts.history.withIds([progress.id])).toMatchObject([incomplete]);
  },
);

test('the nodes know whether a rollout is paused', async () => {
  const { world, web, client } = await runningCluster(3);
  const holders = () =>
    web.map((machine) => machine.engine().parts.host.leases.holderOf([serviceKey('shop')]));
  const rollout = await world.finish(client.update('shop', '2', { plan: { pauseMs: 5 * minute } }));

  await world.until(() => holders().every((holder) => holder?.isPaused), 15 * second);
  await world.finish(client.operator.control('promote', 'shop', rollout));

  await world.until(() => holders().every((holder) => holder && !holder.isPaused), second);
});
