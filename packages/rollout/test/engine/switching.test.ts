// @module-tag ci

import { describe, expect, test, vi } from 'vitest';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { runningCluster, setWaits, statesOf } from './world/cluster.js';
import type { Machine } from './world/machine.js';

const ways = [
  { way: 'overlapping', overlapping: ['shop'] },
  { way: 'in place', overlapping: [] },
];

describe('while the old worker takes 20 s to stop, the traffic returns within seconds', () => {
  async function switched() {
    const options = { overlapping: ['shop'], workerStopMs: 20 * second };
    const { world, web, client } = await runningCluster(1, options);
    const app = web[0].service();
    const rollout = await world.finish(client.update('shop', '2'));
    await world.until(() => app.visited?.version === '2' && app.isWorkerStopping);

    async function expectReturn(result: string) {
      await world.until(() => app.visited?.version === '1', 4 * second);
      expect((await world.finish(client.follow(rollout))).end?.result).toBe(result);
      expect(app).toMatchObject({ started: ['1', '2'], worker: { version: '1' } });
    }
    return { app, client, rollout, expectReturn };
  }

  test('of a failure', async () => {
    const { app, expectReturn } = await switched();

    app.sicken('until restarted');

    await expectReturn('failed');
  });

  test('of a cancel', async () => {
    const { client, rollout, expectReturn } = await switched();

    void client.operator.control('cancel', 'shop', rollout);

    await expectReturn('canceled');
  });
});

test('an only server that restarts in place goes back without waiting for its worker', async () => {
  const { world, web, begin } = await runningCluster(1, { workerStopMs: 20 * second });
  const app = web[0].service();
  const rollout = begin('shop', 'bad-later');
  await world.until(() => app.active.version === 'bad-later' && app.isHealthy);
  await world.until(() => !app.isHealthy);

  await world.until(() => app.active.version === '1', 4 * second);

  expect((await world.finish(rollout)).end?.result).toBe('failed');
  expect(app.worker?.version).toBe('1');
});

test('the time that a release gets to start does not begin again after the workers', async () => {
  const { world, web, begin } = await runningCluster(1, { workerStopMs: 2.9 * second });
  const app = web[0].service();
  void begin('shop', 'bad-at-once');
  await world.until(() => app.isWorkerStopping);

  await world.until(() => app.active.version === '1', 5 * second);
});

test('an only server that has restarted is watched while it waits for its coordinator', async () => {
  const { world, clock, web, ops, begin } = await runningCluster(1, { workerStopMs: 5 * second });
  const app = web[0].service();
  void begin('shop', '2').catch(String);
  await world.until(() => app.isWorkerStopping);
  ops.crash();
  await clock.run(8 * second);

  app.sicken('until restarted');

  await world.until(() => app.active.version === '1', 4 * second);
});

test("a canary that fails late goes back without waiting for another node's worker", async () => {
  const options = { overlapping: ['shop'], workerStopMs: minute };
  const { world, web, begin } = await runningCluster(2, options);
  const app = web[0].service();
  void begin('shop', '2');
  await world.until(() => web[1].service().isWorkerStopping, 2 * minute);

  app.sicken('until restarted');

  await world.until(() => app.active.version === '1', 25 * second);
});

describe.for(ways)('a secret whose restart is interrupted by a crash ($way)', (options) => {
  async function restarting() {
    const cluster = await runningCluster(1, { ...options, workerStopMs: 20 * second });
    const { world, web, client } = cluster;
    const app = web[0].service();
    const rollout = await world.finish(client.setSecrets('shop', 's1'));
    await world.until(() => app.isWorkerStopping && app.isHealthy);
    const result = async () => (await world.finish(client.follow(rollout))).end?.result;
    return { ...cluster, app, rollout, result };
  }

  test('restarts the app once', async () => {
    const { web, app, result } = await restarting();

    web[0].crash(second);

    expect(await result()).toBe('succeeded');
    expect(app.started).toEqual(['1', '1']);
  });

  test('can still be canceled within seconds', async () => {
    const { world, clock, web, client, app, rollout, result } = await restarting();
    web[0].crash(second);
    await clock.run(10 * second);

    void client.operator.control('cancel', 'shop/secrets', rollout);

    await world.until(() => app.active.secrets === undefined, 4 * second);
    expect(await result()).toBe('canceled');
    expect(app.secrets.stored).toBeUndefined();
  });

  test('is not tried again if it has failed', async () => {
    const { world, web, app, result } = await restarting();
    app.sicken('until restarted');
    await world.until(() => app.active.secrets === undefined);

    web[0].crash(second);

    expect(await result()).toBe('failed');
    expect([app.active.secrets, app.secrets.stored]).toEqual([undefined, undefined]);
  });
});

test.for(ways)('the wait for a worker on the way back is no downtime ($way)', async (options) => {
  const { web, deploy } = await runningCluster(1, { ...options, workerStopMs: 20 * second });
  const declare = vi.spyOn(web[0].engine().parts.host, 'declare');

  await deploy('bad-later');

  const services = declare.mock.calls.flatMap(([services]) => services);
  expect(services.findLast(({ downtime }) => downtime)?.downtime?.forMs).toBeLessThan(8 * second);
});

test('after a reboot, the visitors return to the old instance if only that one starts', async () => {
  const options = { overlapping: ['shop'], workerStopMs: 20 * second };
  const { world, web, begin } = await runningCluster(1, options);
  const app = web[0].service();
  const health = app.health('deploy');
  app.health = () => ({ ...health, timeoutMs: minute });
  void begin('shop', '2');
  await world.until(() => app.isWorkerStopping);

  web[0].cutPower();
  web[0].start();
  app.active.healthyUntilMs = 0;

  await world.until(() => app.visited?.version === '1', 15 * second);
});

test('a release is watched while a balancer is still checking it', async () => {
  const { world, clock, web, begin } = await runningCluster(1, { overlapping: ['shop'] });
  const app = web[0].service();
  const { routing } = web[0];
  void begin('shop', '2');
  await world.until(() => app.spare?.isFit);
  web[0].routing = (service) => ({ ...routing(service), state: 'pending', reason: 'checking' });
  await world.until(() => app.visited?.version === '2');
  await clock.run(3 * second);

  app.sicken('until restarted');

  await world.until(() => app.visited?.version === '1', 4 * second);
});

test('a cancel after the step returns to the old instance that is still draining', async () => {
  const { world, web, client, latest } = await runningCluster(1, { overlapping: ['shop'] });
  const app = web[0].service();
  setWaits(web, { drainMs: minute });
  const rollout = await world.finish(client.update('shop', '2', { plan: { pauseMs: minute } }));
  await world.until(() => latest()?.pausedUntilMs);

  void client.operator.control('cancel', 'shop', rollout);

  await world.until(() => app.visited?.version === '1', 4 * second);
  expect(app.started).toEqual(['1', '2']);
});

test('a repeated deploy can undo the change that it has taken over', async () => {
  const cluster = await runningCluster(2, { overlapping: ['shop'] });
  const { world, web, ops, begin } = cluster;
  const app = web[0].service();
  void begin('shop', '2').catch(String);
  await world.until(() => app.visited?.version === '2');
  ops.crash();
  const client = new Client(web[1]);
  const options = { to: { name: 'web-1' }, plan: { pauseMs: minute } };
  const rollout = await world.finish(client.update('shop', '2', options));
  await world.until(() => web[1].engine().parts.coordinator.rollouts.at(-1)?.pausedUntilMs);
  expect(app.started).toEqual(['1', '2']);

  void client.operator.control('cancel', 'shop', rollout);

  expect(statesOf(await world.finish(client.follow(rollout)))['web-1']).toBe('undone');
  expect(app.visited?.version).toBe('1');
});

/** Each takes a machine away, and returns the function that brings it back. */
const outages = {
  partition(machine: Machine) {
    machine.world.partition([machine]);
    return () => machine.world.partition([]);
  },
  'killed agent'(machine: Machine) {
    machine.crash();
    return () => machine.start();
  },
  'power cut'(machine: Machine) {
    machine.cutPower();
    return () => machine.start();
  },
};

describe.for(ways)('a canary that is away while its new process starts ($way)', (options) => {
  const kinds = Object.keys(outages) as (keyof typeof outages)[];

  async function interrupted(kind: keyof typeof outages) {
    const cluster = await runningCluster(3, { ...options, balancer: 'ops' });
    const app = cluster.web[0].service();
    const rollout = cluster.begin('shop', '2');
    await cluster.world.until(() => app.started.includes('2'));
    (app.spare ?? app.active).healthyFromMs = cluster.clock.nowMs + 3 * second;
    // The coordinator would skip a node whose reply to the step is lost.
    await cluster.clock.run(200);
    return { ...cluster, app, rollout, comeBack: outages[kind](cluster.web[0]) };
  }

  test.for(kinds)('never serves a release that has failed during its %s', async (kind) => {
    const { world, clock, app, rollout, comeBack, versions } = await interrupted(kind);
    expect((await world.finish(rollout)).end?.result).toBe('failed');

    comeBack();

    await clock.run(minute, () => app.visited?.version === '2');
    expect(app.visited?.version).toBe('1');
    expect(versions()).toEqual(['1', '1', '1']);
  });

  test.for(kinds)('finishes the deploy after a short %s', async (kind) => {
    const { world, clock, app, rollout, comeBack } = await interrupted(kind);
    await clock.run(12 * second);

    comeBack();

    expect((await world.finish(rollout)).end?.result).toBe('succeeded');
    expect(app.visited?.version).toBe('2');
  });
});

describe('if the lease ends after the node has given up waiting for its pool', () => {
  async function unconfirmed(state: 'stuck' | 'silent', forMs: number) {
    const options = { overlapping: ['shop'], workerStopMs: 20 * second, balancer: 'ops' };
    const cluster = await runningCluster(2, options);
    const { pool = expect.unreachable() } = cluster.web[0].service();
    pool.become('stuck');
    const rollout = cluster.begin('shop', '2');
    await cluster.world.until(() => pool.published !== pool.port);
    pool.become(state);
    await cluster.clock.run(forMs);
    return { ...cluster, pool, rollout };
  }

  test.for([
    ['stuck', 8 * second],
    ['silent', 17 * second],
  ] as const)('a %s pool never moves to the failed release', async ([state, forMs]) => {
    const { world, clock, web, pool, rollout } = await unconfirmed(state, forMs);
    world.partition([web[0]]);
    expect((await world.finish(rollout)).end?.result).toBe('failed');

    world.partition([]);
    pool.become('following');
    await clock.run(minute);

    expect(pool.moves).toEqual([]);
  });

  test('a port that the pool has confirmed since stays published', async () => {
    const { world, clock, web, pool, rollout } = await unconfirmed('silent', 17 * second);
    pool.become('following');
    await clock.run(2 * second);

    world.partition([web[0]]);
    await clock.run(13 * second);
    expect(pool.published).toBe(pool.port);
    world.partition([]);

    expect((await world.finish(rollout)).end?.result).toBe('succeeded');
    expect(pool.moves).toEqual(['2']);
  });
});

test('secrets whose commit arrives in the middle of the way back take another restart', async () => {
  const { world, clock, web, client } = await runningCluster(2);
  const app = web[1].service();
  const rollout = client.follow(client.setSecrets('shop', 's1', { plan: { maxFailures: 1 } }));
  await world.until(() => app.active.secrets === 's1');
  web[1].crash();
  expect((await world.finish(rollout)).end?.result).toBe('incomplete');
  world.partition([web[1]]);
  web[1].start();
  await world.until(() => world.monitor.hasReturned(app));

  const { store } = world.machine('ops').engine().parts;
  await world.finish(web[1].engine().parts.store.learn(store.all.map(({ envelope }) => envelope)));
  await world.until(() => app.active.secrets === undefined);
  world.partition([]);
  await clock.run(3 * minute);

  expect(app.visited?.secrets).toBe('s1');
});

test('a node that ended its drain unheard by the balancer ends it again after a reboot', async () => {
  const { world, clock, web, ops } = await runningCluster(3, { balancer: 'ops' });
  const app = web[0].service();
  const client = new Client(web[2]);
  // Otherwise, another node would stand in for it.
  await world.finish(client.operator.stop('shop'));
  world.partition([ops]);
  await clock.run(minute);
  const rollout = client.follow(client.update('shop', '2', { starts: true }));
  await world.until(() => app.offered?.version === '2');
  web[0].cutPower();
  expect((await world.finish(rollout)).end?.result).toBe('failed');

  world.partition([]);
  web[0].start();
  await clock.run(2 * minute);

  expect(web.map((each) => each.service().isStopped)).toEqual([true, true, true]);
});

test('a worker that has booted with a withdrawn release returns to the old one', async () => {
  const { world, clock, web, begin } = await runningCluster(3, { overlapping: ['shop'] });
  const app = web[0].service();
  const rollout = begin('shop', '2');
  await world.until(() => app.installed.deploy === '2');
  web[0].cutPower();
  await world.finish(rollout);

  web[0].start();
  expect(app.worker?.version).toBe('2');
  await clock.run(minute);

  expect([app.visited?.version, app.worker?.version]).toEqual(['1', '1']);
});

describe.for(ways)('new settings ($way)', (options) => {
  test.for(['restart', 'deploy', 'secret'] as const)(
    'are undone if the canary of a %s hangs after its step',
    async (command) => {
      const { world, clock, web, client, latest } = await runningCluster(3, options);
      const app = web[0].service();
      for (const machine of web) machine.service().settings = 'new';
      const plan = { pauseMs: minute };
      const commands = {
        restart: () => client.restart('shop', { plan }),
        deploy: () => client.update('shop', '2', { plan }),
        secret: () => client.setSecrets('shop', 's1', { plan }),
      };
      const rollout = await world.finish(commands[command]());
      await world.until(() => latest()?.pausedUntilMs);
      await clock.run(5 * second);
      expect(app.visited?.settings).toBe('new');

      app.sicken('until restarted');

      expect((await world.finish(client.follow(rollout))).end?.result).toBe('failed');
      expect(app.visited).toMatchObject({ version: '1', settings: 'initial', secrets: undefined });
      const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));
      for (const { problem } of resources[0]?.nodes ?? expect.unreachable())
        expect(problem).toContain('restart pending: env MODE changed');
    },
  );

  test('stay undone if the agent crashes while it undoes a secret', async () => {
    const { world, web, client, latest } = await runningCluster(1, options);
    const app = web[0].service();
    app.settings = 'new';
    const plan = { pauseMs: minute };
    const rollout = await world.finish(client.setSecrets('shop', 's1', { plan }));
    await world.until(() => latest()?.pausedUntilMs);
    void client.operator.control('cancel', 'shop/secrets', rollout);
    await world.until(() => app.active.settings === 'initial');

    web[0].crash(second);

    await world.finish(client.follow(rollout));
    expect(app.active).toMatchObject({ settings: 'initial', secrets: undefined });
  });

  test('are what a later failure returns to, once their restart has succeeded', async () => {
    const { web, restart, deploy } = await runningCluster(1, options);
    const app = web[0].service();
    app.settings = 'new';
    await restart();
    app.settings = 'newer';

    await deploy('bad-later');

    expect(app.visited).toMatchObject({ version: '1', settings: 'new' });
  });
});
