// @module-tag ci
// The world checks that no visitor gets a version that never passed, or a port that was stopped.

import { describe, expect, test } from 'vitest';
import { stateOf } from '../../src/executor/reports.js';
import { minute, second } from './world/clock.js';
import { runningCluster, setWaits } from './world/cluster.js';
import type { Query } from './world/network.js';
import type { Pool } from './world/pool.js';

async function overlapping(size: number) {
  const cluster = await runningCluster(size, { overlapping: ['shop'] });
  const { world, web } = cluster;
  const app = web[0].service();
  const executor = () => web[0].agent?.engines.get('deploy')?.parts.executors.find('shop');
  const phases = {
    plan: () => executor()?.phase === 'waiting for the load balancer',
    spare: () => app.spare !== undefined,
    activate: () => app.spare?.isFit,
    move: () => executor()?.phase === 'moving the traffic',
    start: () => executor()?.phase === 'starting',
    watch: () => executor()?.phase?.startsWith('healthy so far'),
  };
  return {
    ...cluster,
    app,
    pool: app.pool as Pool,
    reach: (phase: keyof typeof phases) => world.until(phases[phase]),
    untilSpareStops: (ms = 5 * second) => world.until(() => app.spare === undefined, ms),
    /** Runs for two minutes, in which web-1 must never stop serving. */
    async expectNoOutage() {
      await world.clock.run(2 * minute, () => !app.isServing);
      expect(app.isServing).toBe(true);
    },
  };
}

/** web-1 is the last node that serves. */
async function lastServer() {
  const cluster = await overlapping(2);
  cluster.web[1].crash();
  await cluster.clock.run(minute);
  return cluster;
}

const phases = ['spare', 'activate', 'move', 'start', 'watch'] as const;

describe('the only node', () => {
  test.for([
    ['bad-at-once', [], '1 is still serving'],
    ['bad-later', ['bad-later', '1'], 'rolled back to 1'],
  ] as const)('keeps its old process if the version is %s', async ([version, moves, reason]) => {
    const { deploy, app, pool, untilSpareStops } = await overlapping(1);

    expect((await deploy(version)).end?.reason).toContain(reason);

    await untilSpareStops();
    expect(pool.moves).toEqual(moves);
    expect(app.started).toEqual(['1', version]);
  });

  test('names the version that has its visitors', async () => {
    const { web, begin, reach } = await overlapping(1);
    const declared = () => web[0].engine().parts.executors.declarationOf('shop')?.service?.version;
    void begin('shop', '2');

    await reach('spare');
    expect(declared()).toBe('1');
    await reach('move');
    expect(declared()).toBe('2');
  });

  test('restarts the old version if its process has died in the meantime', async () => {
    const { world, begin, app, reach } = await overlapping(1);
    const rollout = begin('shop', 'bad-later');
    await reach('move');

    Object.assign(app.spare ?? {}, { healthyUntilMs: 0 });

    expect((await world.finish(rollout)).end?.reason).toContain('rolled back to 1');
    expect(app).toMatchObject({ isServing: true, started: ['1', 'bad-later', '1'] });
  });

  test.for(phases)('finishes after a reboot in the phase %s', async (phase) => {
    const { world, web, begin, app, pool, reach, untilSpareStops } = await overlapping(1);
    const rollout = begin('shop', '2');
    await reach(phase);

    web[0].crash(second);
    app.reboot(3 * second);

    expect((await world.finish(rollout)).end?.result).toBe('succeeded');
    await untilSpareStops();
    // Until it has the lease again, the node withdraws a port that the pool has not confirmed.
    expect(phase === 'move' ? pool.moves.slice(-1) : pool.moves).toEqual(['2']);
  });

  test('does not switch to a spare that has died while the agent was down', async () => {
    const { world, clock, web, begin, app, pool, reach } = await overlapping(1);
    const rollout = begin('shop', '2');
    await reach('activate');
    // This leaves time for the journal's write, but not for the app's own record of the switch.
    await clock.run(7);

    web[0].crash(second);
    Object.assign(app.spare ?? {}, { healthyUntilMs: 0 });

    expect((await world.finish(rollout)).end?.result).toBe('failed');
    expect(pool.moves).toEqual([]);
  });

  test('returns to its old process after a crash on a full disk', async () => {
    const { world, clock, web, begin, app, reach } = await overlapping(1);
    const rollout = begin('shop', '2');
    await reach('start');
    web[0].exhaustDisk();
    await world.until(() => app.installed.deploy === '1');

    web[0].crash(second);
    await world.finish(rollout);
    await clock.run(minute);

    expect(app).toMatchObject({ isServing: true, spare: undefined, started: ['1', '2'] });
  });

  test.for(['stuck', 'fixed'] as const)('goes back if its pool becomes %s', async (state) => {
    const { begin, pool, reach, app, expectNoOutage } = await overlapping(1);
    const rollout = begin('shop', '2');
    await reach('spare');

    pool.become(state);

    await expectNoOutage();
    expect((await rollout).end?.reason).toContain('the traffic did not move');
    expect(app).toMatchObject({ spare: undefined, installed: { deploy: '1' } });
  });

  test.for(['admit', 'prepare', 'apply'])(
    'waits for a balancer that is briefly silent at %s',
    async (moment) => {
      const { world, clock, begin, pool, expectNoOutage } = await overlapping(1);
      world.network.drops = ({ name, input }) => {
        if ((input['step'] ?? name) !== moment) return false;
        world.network.drops = () => false;
        pool.become('silent');
        clock.after(10 * second, () => pool.become('following'));
        return false;
      };

      const rollout = begin('shop', '2');

      await expectNoOutage();
      const { end, downtime } = await rollout;
      expect([end?.result, downtime, pool.moves]).toEqual(['succeeded', undefined, ['2']]);
    },
  );

  test('is left untouched by a cancel while it waits for its balancer', async () => {
    const { world, client, latest, pool, app, reach } = await overlapping(1);
    world.network.drops = (query) => {
      if (isApply(query)) pool.become('silent');
      return false;
    };
    const rollout = await world.finish(client.update('shop', '2'));
    await reach('plan');

    void client.operator.control('cancel', 'shop', rollout);

    await world.until(() => latest()?.end, 10 * second);
    expect([latest()?.end?.result, app.started]).toEqual(['canceled', ['1']]);
  });

  test('says so while the previous process holds up the next change', async () => {
    const { clock, web, deploy, begin, latest } = await overlapping(1);
    setWaits(web, { drainMs: minute });
    await deploy('2');

    void begin('shop', '3');
    await clock.run(20 * second);

    expect(latest()?.nodes[0]?.phase).toBe('waiting for the previous process to stop');
  });

  test('runs both versions while its balancer is silent, even across a restart', async () => {
    const { world, clock, web, begin, pool, reach, untilSpareStops } = await overlapping(1);
    const rollout = begin('shop', '2');
    await reach('spare');

    pool.become('silent');

    expect((await world.finish(rollout)).end).toMatchObject({
      result: 'incomplete',
      code: 'traffic-not-moved',
      reason: 'web-1: visitors may still get 1, because proxy on lb is silent',
    });
    web[0].crash(second);
    await clock.run(7 * second);
    pool.become('following');
    await untilSpareStops(6 * second);
  });

  test('says so if a silent balancer may still use a version that has failed', async () => {
    const { world, begin, pool, reach } = await overlapping(1);
    const rollout = begin('shop', 'bad-later');
    await reach('start');

    pool.become('silent');

    expect((await world.finish(rollout)).end?.reason).toContain('visitors may still get bad-later');
  });
});

describe('the last serving node', () => {
  test('takes a deploy, a rollback, a restart and a secret without an outage', async () => {
    const { world, client, pool, expectNoOutage } = await lastServer();
    const dryRun = await world.finish(client.dryRun('shop', '2'));
    expect([dryRun.lastServingNode, dryRun.downtime]).toEqual([undefined, undefined]);

    for (const start of [
      () => client.update('shop', '2'),
      () => client.rollback('shop'),
      () => client.restart('shop'),
      () => client.setSecrets('shop', 's1'),
    ]) {
      const rollout = client.follow(start());
      await expectNoOutage();
      const { end, downtime } = await rollout;
      expect([end?.result, downtime]).toEqual(['succeeded', undefined]);
    }

    expect(pool.moves).toEqual(['2', '1', '1', '1']);
  });

  test.for(phases)('returns to its old process on cancel in the phase %s', async (phase) => {
    const { world, client, app, reach, expectNoOutage } = await lastServer();
    const rollout = await world.finish(client.update('shop', '2'));
    await reach(phase);

    void client.operator.control('cancel', 'shop', rollout);

    await expectNoOutage();
    expect(app).toMatchObject({
      spare: undefined,
      started: ['1', '2'],
      installed: { deploy: '1' },
    });
  });

  test.for(['cancel', 'unlock'] as const)('undoes a finished change after %s', async (verb) => {
    const { world, client, latest, pool, expectNoOutage } = await lastServer();
    const rollout = await world.finish(client.update('shop', '2', { plan: { pauseMs: minute } }));
    await world.until(() => latest()?.pausedUntilMs);

    void client.operator.control(verb, 'shop', rollout);

    await expectNoOutage();
    expect(pool.moves).toEqual(['2', '1']);
    expect(latest()?.nodes[0]?.state).toBe(verb === 'cancel' ? 'undone' : 'done');
  });

  test.for(['update', 'setSecrets'] as const)(
    'declines (%s) if it can no longer overlap',
    async (command) => {
      const { world, client, app, expectNoOutage } = await lastServer();
      world.network.drops = (query) => {
        if (!isApply(query)) return false;
        app.obstacle = 'it is locked';
        // Nor can another member release the node from its promise.
        void world.network.deliver({ ...query, input: { ...query.input, mustOverlap: false } });
        return false;
      };

      const rollout = client.follow(client[command]('shop', '2'));

      await expectNoOutage();
      expect((await rollout).end).toMatchObject({
        code: 'last-serving-node',
        reason: expect.stringContaining('because it is locked'),
      });
      expect(app).toMatchObject({ started: ['1'], secrets: { stored: undefined } });
    },
  );
});

test.for(['move', 'start', 'watch'] as const)(
  'in the phase %s, the status does not pair the old version with the new port',
  async (phase) => {
    const { web, clock, begin, reach } = await overlapping(1);
    const state = () =>
      web[0].agent?.isStarted ? stateOf(web[0].engine().parts, 'shop') : undefined;

    void begin('shop', '2');
    await reach(phase);

    expect(await state()).toMatchObject({ version: '1', port: undefined });
    await clock.run(2 * minute);
    expect(await state()).toMatchObject({ version: '2', port: expect.any(Number) });
  },
);

describe('downtime', () => {
  test.for(['only', 'last'])('on the %s node is announced before the change', async (which) => {
    const { world, client, begin, latest, app } = await (which === 'only'
      ? overlapping(1)
      : lastServer());
    app.obstacle = 'it is locked';
    const options = { plan: { allowDowntime: which === 'last' } };
    const { downtime } = await world.finish(client.dryRun('shop', '2', options));

    void begin('shop', '2', options);
    await world.until(() => latest()?.nodes[0]?.state === 'preparing');

    expect(downtime).toMatch(/^shop is unavailable while web-1 restarts it.*because it is locked$/);
    expect(latest()?.downtime).toBe(downtime);
  });

  test.for([1, 2])(
    'after a late obstacle is announced only without a witness (%i nodes)',
    async (size) => {
      const { world, deploy, app } = await overlapping(size);
      world.network.drops = (query) => {
        if (isApply(query)) app.obstacle = 'it is locked';
        return false;
      };

      const { end, downtime } = await deploy('2');

      expect([end?.result, downtime !== undefined]).toEqual(['succeeded', size === 1]);
    },
  );

  test.for(['1', '100%'])('with -allow-downtime depends on the batch (%s)', async (batch) => {
    const { deploy } = await runningCluster(2);

    const { downtime } = await deploy('2', { plan: { allowDowntime: true, canary: 0, batch } });

    expect(downtime !== undefined).toBe(batch === '100%');
  });
});

function isApply({ name, input }: Query): boolean {
  return name === 'step' && input['step'] === 'apply';
}
