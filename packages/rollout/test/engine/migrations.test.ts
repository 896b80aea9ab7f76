// @module-tag ci
import { describe, expect, test } from 'vitest';
import { RolloutKey } from '../../src/protocol/rollout-key.js';
import { InterruptedStepError, StepError } from '../../src/resource/resource.js';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { emptyCluster, runningCluster, statesOf } from './world/cluster.js';
import type { Machine } from './world/machine.js';
import { submitMaintenance } from './world/maintenance-client.js';
import { Rogue, seal } from './world/rogue.js';

/**
 * Creates a cluster in which version 1 has been migrated on `web-1`. `later` lists the migrations
 * since then.
 */
async function migratingCluster(size: number, migrateMs = 20 * second) {
  const cluster = await runningCluster(size, { migrateMs });
  const { world, client } = cluster;
  const later = () => world.database.log.slice(1);
  /** Starts a deploy of version 2, and resolves once its migration is running. */
  async function untilMigrating() {
    const rollout = await world.finish(client.update('shop', '2'));
    await world.until(() => later().length > 0);
    return rollout;
  }
  return { ...cluster, later, untilMigrating };
}

async function startMaintenance({ name: node, world }: Machine): Promise<void> {
  const reply = await world.finish(
    submitMaintenance(world.machine('ops'), { verb: 'start', node }),
  );
  expect(reply).toMatchObject({ status: 'done' });
}

describe('a migration', () => {
  test('runs once, on a node that keeps serving, after all have prepared', async () => {
    const { world, web, client, latest, later, untilMigrating } = await migratingCluster(3);
    web[0].service().sicken('until restarted');
    await world.clock.run(20 * second);

    const rollout = await untilMigrating();
    expect(latest()?.nodes.map(({ state }) => state)).toEqual(['waiting', 'migrating', 'waiting']);
    expect(web[1].agent?.services.node.known('shop')?.availability).toBe('serving');

    expect(await world.finish(client.follow(rollout))).toMatchObject({
      end: { result: 'succeeded' },
      migration: { node: 'web-2', state: 'succeeded' },
    });
    expect(later()).toEqual(['2 on web-2']);
  });

  test('does not run for a repair, restart, rollback, reconciliation or earlier version', async () => {
    const { world, web, deploy, restart, rollback, versions, later } = await migratingCluster(2);
    await deploy('2');
    await deploy('3');

    web[0].service().isChangedByHand = true;
    await deploy('3');
    await restart();
    await rollback();
    web[0].recreate(second);
    await world.until(() => versions()[0] === '2');
    await deploy('1');

    expect(versions()).toEqual(['1', '1']);
    expect(later()).toEqual(['2 on web-1', '3 on web-1']);
  });

  test('does not run again after every machine has been replaced', async () => {
    const { world, deploy, versions, later } = await migratingCluster(2);
    for (const version of ['bad', '2', '3']) await deploy(version);
    for (const machine of world.machines) {
      machine.recreate(second);
      await world.clock.run(minute);
    }

    await deploy('bad');
    await deploy('1');

    expect(versions()).toEqual(['1', '1']);
    expect(later()).toEqual(['bad on web-1', '2 on web-1', '3 on web-1']);
  });

  test('is not repeated after a failed canary, even without its node and its coordinator', async () => {
    const { world, web, ops, deploy, later } = await migratingCluster(3);
    await deploy('bad', { to: { zone: 'a' } });
    expect(world.monitor.announcements.at(-1)?.reason).toMatch(/the migration was not undone$/);
    for (const machine of [web[0], ops]) machine.recreate(second);
    await world.clock.run(minute);

    const { end, migration } = await deploy('bad', { to: { zone: 'a' } });

    expect(end?.code).toBe('node-failed');
    expect(migration).toEqual({ state: 'skipped' });
    expect(later()).toEqual(['bad on web-1']);
  });

  test('runs again if the nodes that know of it are down until after the census', async () => {
    const { world, clock, web, ops, client, deploy, later } = await migratingCluster(2);
    await deploy('bad');
    web[0].crash();
    world.isContentEverywhere = true;
    for (const machine of [web[1], ops]) {
      machine.recreate(second);
      await clock.run(2 * minute);
    }
    const plan = { allowDowntime: true };
    const rollout = await world.finish(client.update('shop', 'bad', { plan }));

    web[0].start();
    web[0].missing.clear();
    for (const machine of [web[1], ops]) machine.missing.delete(web[0]);

    expect((await world.finish(client.follow(rollout))).migration).toMatchObject({ node: 'web-2' });
    expect(later()).toEqual(['bad on web-1', 'bad on web-2']);
  });

  test('runs again after the resource was forgotten', async () => {
    const { world, client, deploy } = await migratingCluster(2);
    await world.finish(client.operator.forget('shop'));
    world.database.runs.length = 0;
    await world.clock.run(10 * second);

    await deploy('1');

    expect(world.database.log).toEqual(['1 on web-1']);
  });

  test('does not run if the deploy would stop at the last serving node', async () => {
    const { world, web, client, deploy, later } = await migratingCluster(2);
    web[1].isDrained = true;

    expect((await world.finish(client.dryRun('shop', '2'))).migration).toBe('blocked');
    expect((await deploy('2')).end?.code).toBe('last-serving-node');
    expect(later()).toEqual([]);
  });

  test('is predicted by a dry run', async () => {
    const { world, client, later } = await migratingCluster(2);

    expect((await world.finish(client.dryRun('shop', '2'))).migration).toBe('due');
    expect((await world.finish(client.dryRun('shop', '1'))).migration).toBe('done');
    expect(later()).toEqual([]);
  });

  test('that fails stops the deploy with its output, regardless of the allowed failures', async () => {
    const { world, deploy, versions, later } = await migratingCluster(3);
    world.database.failures.set('2', new StepError('exit status 1', 'duplicate column'));

    const { end, nodes } = await deploy('2', { plan: { maxFailures: 5 } });

    expect(end).toMatchObject({ code: 'migration-failed', reason: 'web-1: exit status 1' });
    expect(nodes[0]).toMatchObject({ state: 'failed', output: 'duplicate column' });
    expect(versions()).toEqual(['1', '1', '1']);
    world.database.failures.clear();
    expect((await deploy('2')).end?.result).toBe('succeeded');
    expect(later()).toHaveLength(2);
  });

  test.for(['web-1', 'ops'])('does not start if %s cannot persist its record', async (name) => {
    const { world, web, begin, latest, later } = await migratingCluster(2);
    const progress = begin('shop', '2');
    await world.until(() => latest()?.version === '2' && latest()?.nodes[0]?.state === 'preparing');
    await world.until(
      () =>
        !web[0].engine().parts.executors.find('shop')?.isRunning &&
        web[0].service().releases.has('2'),
    );

    world.machine(name).exhaustDisk();

    expect((await world.finish(progress)).end?.code).toBe('migration-failed');
    expect(later()).toEqual([]);
  });

  test('cannot be reported by a member without the rollout key', async () => {
    const { web } = await migratingCluster(2);
    const { id, envelope } = seal({ version: '2', atMs: web[0].clockMs() });
    const proof = new RolloutKey().prove(id, { type: 'migrated' });

    const reply = await new Rogue(web[0]).send('migrated', { envelope, proof });

    expect(reply).toMatchObject({ status: 'rejected', code: 'bad-proof' });
  });
});

describe('an interrupted migration has an unknown outcome, and reruns only if the command is repeated', () => {
  type Cluster = Awaited<ReturnType<typeof migratingCluster>>;

  test.for<[string, (cluster: Cluster) => void]>([
    ['its agent crashes', ({ web }) => web[0].crash(second)],
    ['its agent restarts', ({ web }) => web[0].leave(second)],
    ['its machine is down for long', ({ web }) => web[0].crash(2 * minute)],
    ['its machine is recreated', ({ web }) => web[0].recreate(second)],
    [
      'it times out',
      ({ world }) => world.database.failures.set('2', new InterruptedStepError('timed out')),
    ],
  ])('if %s', async ([, interrupt]) => {
    const cluster = await migratingCluster(3);
    const { world, client, deploy, versions, later, untilMigrating } = cluster;
    const rollout = await untilMigrating();

    interrupt(cluster);

    expect(await world.finish(client.follow(rollout))).toMatchObject({
      end: { result: 'interrupted', code: 'migration-interrupted' },
      migration: { node: 'web-1', state: 'unknown' },
    });
    await world.clock.run(3 * minute);
    expect(versions()).toEqual(['1', '1', '1']);
    expect(later()).toHaveLength(1);
    world.database.failures.clear();
    expect((await deploy('2')).end?.result).toBe('succeeded');
    expect(later()).toHaveLength(2);
  });

  test('on the same node, where it may have outlived the agent', async () => {
    const { world, web, client, deploy, later, untilMigrating } = await migratingCluster(3);
    const rollout = await untilMigrating();
    web[0].crash(second);
    await world.finish(client.follow(rollout));
    web[0].isDrained = true;

    await deploy('2');

    expect(later()).toEqual(['2 on web-1', '2 on web-1']);
  });
});

describe('a running migration', () => {
  test('is tracked to completion by a restarted coordinator', async () => {
    const { world, ops, client, later, untilMigrating } = await migratingCluster(2);
    const rollout = await untilMigrating();

    ops.crash(second);

    expect((await world.finish(client.follow(rollout))).end?.result).toBe('succeeded');
    expect(later()).toHaveLength(1);
  });

  test('is reported as unknown after a long coordinator outage, but its success still counts', async () => {
    const { world, ops, client, deploy, later, untilMigrating } = await migratingCluster(2);
    const rollout = await untilMigrating();

    ops.crash(minute);

    expect((await world.finish(client.follow(rollout))).migration?.state).toBe('unknown');
    await world.clock.run(10 * second);
    expect((await deploy('2')).end?.result).toBe('succeeded');
    expect(later()).toHaveLength(1);
  });

  test('finishes before a cancellation does', async () => {
    const { world, client, untilMigrating } = await migratingCluster(2);
    const rollout = await untilMigrating();

    await world.finish(client.operator.control('cancel', 'shop', rollout));
    const progress = await world.finish(client.follow(rollout));

    expect(progress).toMatchObject({
      end: { result: 'canceled' },
      migration: { state: 'succeeded' },
    });
    expect(statesOf(progress)).toEqual({ 'web-1': 'waiting', 'web-2': 'waiting' });
  });

  test.for([
    ['2', ['2 on web-1']],
    ['3', ['2 on web-1', '3 on web-2']],
  ] as const)('blocks a deploy of %s to other nodes after an unlock', async ([version, runs]) => {
    const { world, web, client, later, untilMigrating } = await migratingCluster(3, 2 * minute);
    await world.finish(client.operator.control('unlock', 'shop', await untilMigrating()));
    const other = new Client(web[2]);

    const { end } = await world.finish(
      other.follow(other.update('shop', version, { to: { zone: 'b' } })),
    );

    expect(end?.result).toBe('succeeded');
    expect(later()).toEqual(runs);
  });

  test.for<[string, (machine: Machine) => unknown]>([
    ['is in maintenance', startMaintenance],
    ['rejects the deploy', (machine) => (machine.refusal = 'its disk is being replaced')],
  ])('blocks the next migration, even if its node %s', async ([, exclude]) => {
    const cluster = await migratingCluster(3, 2 * minute);
    const { world, web, client, deploy, later, untilMigrating } = cluster;
    await world.finish(client.operator.control('unlock', 'shop', await untilMigrating()));
    await exclude(web[0]);

    await deploy('3', { plan: { maxFailures: 1 } });

    expect(later()).toEqual(['2 on web-1', '3 on web-2']);
  });

  test('blocks the next migration, even if its node is in maintenance and briefly silent', async () => {
    const cluster = await migratingCluster(3, 2 * minute);
    const { world, clock, web, ops, client, begin, later, untilMigrating } = cluster;
    await world.finish(client.operator.control('unlock', 'shop', await untilMigrating()));
    await startMaintenance(web[0]);
    const deploy = begin('shop', '3');
    await clock.run(20 * second);

    web[0].isDeafTo.add(ops);
    await clock.run(15 * second);
    web[0].isDeafTo.clear();

    expect(later()).toEqual(['2 on web-1']);
    expect((await world.finish(deploy)).end?.result).toBe('succeeded');
  });

  test('of a first release blocks a deploy to other nodes', async () => {
    const { world, client, deploy } = await emptyCluster(3, { migrateMs: 2 * minute });
    const rollout = await world.finish(client.update('shop', '1', { to: { zone: 'a' } }));
    await world.until(() => world.database.runs.length > 0);
    await world.finish(client.operator.control('unlock', 'shop', rollout));

    expect((await deploy('2', { to: { zone: 'b' } })).end?.result).toBe('succeeded');
    expect(world.database.log).toEqual(['1 on web-1', '2 on web-2']);
  });
});

describe('the node that the operator chooses', () => {
  test.for(['2', '1'])('migrates version %s, even if all nodes have it', async (version) => {
    const { world, client, deploy, later } = await migratingCluster(3);
    const options = { migrateOn: 'web-3' };

    const dryRun = await world.finish(client.dryRun('shop', version, options));
    const { end, migration } = await deploy(version, options);

    expect(dryRun).toMatchObject({ migration: 'due', migrationNode: 'web-3' });
    expect([end?.result, migration]).toEqual(['succeeded', { node: 'web-3', state: 'succeeded' }]);
    expect((await deploy(version)).migration?.state).toBe('skipped');
    expect(later()).toEqual([`${version} on web-3`]);
  });

  test('is never replaced by another one', async () => {
    const { web, deploy, later } = await migratingCluster(3);
    await expect(deploy('2', { migrateOn: 'ops' })).rejects.toThrow('-migrate-on to one of web-1');
    web[2].refusal = 'no';

    const { end } = await deploy('2', { migrateOn: 'web-3', plan: { maxFailures: 1 } });

    expect([end?.code, later()]).toEqual(['migration-failed', []]);
  });

  test('does not mistake an interrupted run for the earlier success', async () => {
    const { world, web, begin, later } = await migratingCluster(2);
    const rollout = begin('shop', '1', { migrateOn: 'web-1' });
    await world.until(() => later().length > 0);

    web[0].crash(second);

    expect((await world.finish(rollout)).end?.code).toBe('migration-interrupted');
  });
});
