// @module-tag ci
import { TestOperator } from '@tserf/agent/testing';
import { parseTrust } from '@tserf/signing';
import { describe, expect, test, vi } from 'vitest';
import { statusResult } from '../../src/commands/status.js';
import { collectHistory } from '../../src/history/collect-history.js';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { runningCluster, setWaits, statesOf } from './world/cluster.js';
import type { Machine } from './world/machine.js';
import { ada } from './world/trust.js';

async function cluster(...options: Parameters<typeof runningCluster>) {
  const running = await runningCluster(...options);
  const { world, web, client, clock } = running;
  return {
    ...running,
    async stop(via = client) {
      await world.finish(via.operator.stop('shop'));
      await clock.run(15 * second);
    },
    start: () => world.finish(client.follow(client.start('shop'))),
    stopped: () => web.map((each) => each.service().isStopped),
    starts: () => web.map((each) => each.service().started.join()),
    warnings: () => web.flatMap(({ agent }) => [...(agent?.warnings.values() ?? [])].flat()),
    async status() {
      const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));
      return statusResult(resources, 'shop', new Map());
    },
  };
}

describe('a stop', () => {
  test('outlasts reboots, and reaches nodes that were offline or are new', async () => {
    const { clock, web, stop, stopped, starts, versions, warnings, status } = await cluster(3);
    web[1].crash(minute);

    await stop();
    expect(stopped()).toEqual([true, false, true]);
    expect(await status()).toMatchObject({ exitCode: 1 });
    web[0].cutPower(10 * second);
    web[2].recreate(10 * second);
    await clock.run(3 * minute);

    expect(stopped().slice(0, 2)).toEqual([true, true]);
    expect(versions()).toEqual(['1', '1', undefined]);
    expect(starts()).toEqual(['1', '1', '']);
    expect(warnings()).toEqual([]);
    expect(await status()).toMatchObject({
      exitCode: 0,
      text: expect.stringMatching(/^shop: stopped by ada .* ago, in sync on 3 of 3 nodes\n/),
    });
  });

  test('that has outlasted every copy of the release is ended by a deploy, as the start says', async () => {
    const { world, clock, web, ops, begin, stop, start, versions } = await cluster(2);
    await stop();
    for (const machine of web) machine.recreate(second);
    ops.disk.content.delete('deploy 1');
    await clock.run(2 * minute);

    expect((await start()).end).toMatchObject({
      result: 'failed',
      reason: expect.stringMatching(/has the content; .* send it again with "tserf deploy"$/),
    });
    await world.finish(begin('shop', '1', { starts: true }));

    expect(versions()).toEqual(['1', '1']);
  });

  test('is not ended by a restart, new secrets, new settings or a pushed file', async () => {
    const { world, clock, web, client, begin, restart, stop, start, stopped, warnings } =
      await cluster(2);
    await stop();

    await expect(restart()).rejects.toThrow('shop is stopped');
    const secrets = await world.finish(client.follow(client.setSecrets('shop', 'new')));
    const file = await world.finish(begin('shop.conf', 'a'));
    Object.assign(web[0].service(), { settings: 'tuned', refreshesSettings: true });
    web[0].reload();
    web[0].engine().refresh();
    await clock.run(2 * minute);

    expect([secrets.end?.result, file.end?.result]).toEqual(['succeeded', 'succeeded']);
    expect(stopped()).toEqual([true, true]);
    expect(warnings()).toEqual([]);
    await start();
    expect(web[0].service().active).toMatchObject({ settings: 'tuned', secrets: 'new' });
  });

  test('that fails on a node is a warning, and repeating it tries again', async () => {
    const { web, stop, stopped, warnings, status } = await cluster(2);
    web[0].service().hasBrokenStop = true;

    await stop();

    expect(warnings()).toEqual(['shop: it has not stopped: the unit is stuck']);
    expect((await status()).text).toMatch(/web-1 +1 +desired: stopped; it has not stopped/);
    web[0].service().hasBrokenStop = false;
    await stop();
    expect(stopped()).toEqual([true, true]);
    expect(warnings()).toEqual([]);
  });

  test('that has failed on a node is named as the reason why changes are refused', async () => {
    const { world, web, client, begin, stop } = await cluster(2);
    web[0].service().hasBrokenStop = true;
    await stop();

    const secrets = await world.finish(client.follow(client.setSecrets('shop', 'new')));
    const file = await world.finish(begin('shop.conf', 'a'));

    const reason = expect.stringMatching(/^shop should be stopped, but still runs on web-1\./);
    expect([secrets.end, file.end]).toMatchObject([{ reason }, { reason }]);
  });

  test('applies again to an app that someone has started by hand', async () => {
    const { clock, web, stop, stopped } = await cluster(2);
    await stop();

    web[0].service().isStopped = false;
    await clock.run(30 * second);

    expect(stopped()).toEqual([true, true]);
  });

  test('wins over a rollout that was signed before it', async () => {
    const { world, web, begin, stop, stopped, clock } = await cluster(3);
    const rollout = begin('shop', '2');
    await world.until(() => web[0].service().installed.deploy === '2');

    await stop();
    const { end } = await world.finish(rollout);
    await clock.run(minute);

    expect(end?.reason).toContain('it is stopped again');
    expect(stopped()).toEqual([true, true, true]);
  });

  test('that arrives during an overlapping change starts no worker of the old release', async () => {
    const { world, web, client, stopped } = await cluster(2, { overlapping: ['shop'] });
    const service = web[0].service();
    const rollout = await world.finish(client.update('shop', '2'));
    await world.until(() => service.worker?.version === '2');
    const restartWorker = vi.spyOn(service, 'restartWorker');

    await world.finish(client.operator.stop('shop'));
    await world.finish(client.operator.control('cancel', 'shop', rollout));
    await world.until(() => stopped().every(Boolean));

    expect(restartWorker).not.toHaveBeenCalled();
  });

  describe.for([{ overlapping: [] }, { overlapping: ['shop'] }])('halts (%o)', (options) => {
    test('a restart for secrets that resumes after a crash', async () => {
      const { world, clock, web, client, stopped, starts } = await cluster(2, options);
      const app = web[0].service();
      void client.setSecrets('shop', 's1');
      await world.until(() => app.started.length === 2);
      await world.finish(new Client(web[0]).operator.stop('shop'));
      const before = starts();

      web[0].crash(second);
      await clock.run(minute);

      expect(starts()).toEqual(before);
      expect(stopped()).toEqual([true, true]);
    });

    test('a catch-up', async () => {
      const { world, clock, web, deploy, stop, stopped } = await cluster(3, options);
      web[2].crash();
      await clock.run(minute);
      await deploy('2');
      web[2].start();
      const app = web[2].service();
      await world.until(() => world.monitor.isChanging(app, 'deploy'));

      await stop(new Client(web[2]));

      expect(app.worker).toBeUndefined();
      expect(app.started).toEqual(['1']);
      expect(stopped()).toEqual([true, true, true]);
    });
  });

  test('is confirmed by the nodes that have had no version since the app was forgotten', async () => {
    const { world, client, deploy, stop } = await cluster(2);
    await world.finish(client.operator.forget('shop'));
    await deploy('2', { to: { zone: 'a' } });

    await stop();

    const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));
    const confirmed = { stop: { by: 'ada' }, isCurrent: true };
    expect(resources[0]?.nodes).toMatchObject([confirmed, confirmed]);
  });

  test('is skipped by a node that has missed the start too', async () => {
    const { clock, web, stop, start } = await cluster(2);
    web[1].crash(3 * minute);
    await clock.run(30 * second);

    await stop();
    await start();
    await clock.run(4 * minute);

    expect(web.map((each) => each.service().isServing)).toEqual([true, true]);
    expect(web[1].service().started).toEqual(['1']);
  });

  test.for(['succeeded', 'failed'])(
    'that has %s is not repeated by a node that misses the commit of the start',
    async (result) => {
      const { world, clock, web, stop, start } = await cluster(3);
      const app = web[0].service();
      app.hasBrokenStop = result === 'failed';
      await stop();
      // Anti-entropy must not tell it before it would stop the app again.
      const executor = web[0].engine().parts.executors.find('shop');
      const isWaiting = () =>
        executor?.admission?.isFinished === false ||
        clock.nowMs < (executor?.facts.failure?.retryAtMs ?? 0);
      world.network.drops = ({ name, from, to }) =>
        name.endsWith('commit')
          ? to === web[0]
          : name === 'specIds' && from === web[0] && isWaiting();
      const stopAll = vi.spyOn(app, 'stopAll');

      const starting = start();
      app.hasBrokenStop = false;
      await starting;
      await clock.run(2 * minute);

      expect(stopAll).not.toHaveBeenCalled();
      expect(app.isServing).toBe(true);
    },
  );

  test('whose signer was removed still keeps a new node from starting the app', async () => {
    const { world, clock, web, ops, stop, start, versions, status } = await cluster(2);
    const bob = new TestOperator('bob');
    world.trust = parseTrust({ operators: `${ada.line}\n${bob.line}` });
    await stop(Object.assign(new Client(ops), { signer: bob }));
    world.trust = parseTrust({ operators: ada.line });
    await clock.run(minute);

    web[1].recreate(second);
    await clock.run(2 * minute);

    expect(versions()).toEqual(['1', undefined]);
    expect((await status()).text).toContain('it must be stopped or started again');
    await start();
    await world.until(() => web.every((each) => each.service().isServing));
  });
});

describe('a node that runs a stopped app', () => {
  const declaredOn = (machine: Machine) => machine.agent?.services.node.list()[0];

  test('drains first if it has heard of the stop in time, and says that it still runs', async () => {
    const { world, clock, web, client, stopped } = await cluster(2);
    setWaits(web, { drainMs: 20 * second });

    await world.finish(client.operator.stop('shop'));
    await clock.run(15 * second);

    expect(stopped()).toEqual([false, false]);
    expect(declaredOn(web[0])).toMatchObject({ stop: { by: 'ada' }, isStopping: true });
    await clock.run(15 * second);
    expect(stopped()).toEqual([true, true]);
    expect(declaredOn(web[0])?.isStopping).toBeFalsy();
  });

  test('drains first if the announcement is lost, and a peer tells it in time', async () => {
    const { world, clock, web, ops, client, stopped } = await cluster(2);
    setWaits(web, { drainMs: 20 * second });
    world.network.drops = ({ name }) => name.endsWith('commit');

    void client.operator.stop('shop');
    const { store } = ops.engine().parts;
    await world.until(() => store.stopOf('shop') !== undefined);
    await world.finish(
      web[0].engine().parts.store.learn(store.all.map(({ envelope }) => envelope)),
    );
    await clock.run(15 * second);

    expect(stopped()[0]).toBe(false);
    await world.until(() => stopped()[0] === true);
  });

  test('does not end its standby because it has heard of the stop', async () => {
    const { world, clock, web, stop } = await cluster(2);
    const app = web[1].service();
    web[1].crash();
    await clock.run(30 * second);
    await stop();
    app.hasBrokenStop = true;

    web[1].start();
    await world.until(() => web[1].agent?.isStarted === true);
    await clock.run(minute);

    expect(app).toMatchObject({ isStopped: false, offered: undefined });
  });

  test.for(['boot', 'partition'])('stops it as soon as it hears, after a %s', async (cause) => {
    const { world, clock, web, stop } = await cluster(3);
    if (cause === 'boot') web[2].cutPower(2 * minute);
    else world.partition([web[2]]);
    await clock.run(30 * second);
    await stop();
    world.partition([]);
    const store = () => web[2].agent?.engines.get('deploy')?.parts.store;

    await world.until(() => store()?.allOf('shop').at(-1)?.type === 'stop');
    const heardMs = clock.nowMs;
    await world.until(() => web[2].service().isStopped);

    expect(clock.nowMs - heardMs).toBeLessThan(2 * second);
  });

  test('tells the balancers that a start has reached it, until that has failed', async () => {
    const { world, clock, web, client, stop, start } = await cluster(2);
    await stop();
    const stoppedMs = declaredOn(web[0])?.stop?.atMs ?? Number.NaN;
    web[1].service().settings = 'bad';

    const failing = client.follow(client.start('shop'));
    await world.until(() => !web[0].service().isStopped);
    expect(declaredOn(web[0])?.startedMs).toBeGreaterThan(stoppedMs);
    await world.finish(failing);
    await clock.run(5 * second);
    expect(declaredOn(web[0])?.startedMs).toBeUndefined();

    web[1].service().settings = 'good';
    await start();
    await clock.run(minute);
    expect(declaredOn(web[0])?.startedMs).toBeGreaterThan(stoppedMs);
  });
});

describe('the history of a stop', () => {
  async function stopsIn(machine: Machine) {
    const { entries } = await machine.world.finish(collectHistory(machine.engine().parts.host, 0));
    return entries.filter(({ action }) => action === 'stop');
  }

  test('says that it has succeeded only once all nodes have stopped', async () => {
    const { world, clock, web, client } = await cluster(2);

    await world.finish(client.operator.stop('shop'));

    expect(await stopsIn(web[0])).toMatchObject([{ result: 'incomplete' }]);
    await clock.run(15 * second);
    expect(await stopsIn(web[0])).toMatchObject([{ result: 'succeeded', nodes: { count: 2 } }]);
  });

  test.for<[string, (machine: Machine) => unknown]>([
    ['it has not stopped: the unit is stuck', (each) => (each.service().hasBrokenStop = true)],
    ['this member has failed (it stops shop when it is back)', (each) => each.crash()],
  ])('names the node that the command names: %s', async ([reason, disturb]) => {
    const { world, clock, web, ops, client, stop } = await cluster(2);
    disturb(web[1]);
    await clock.run(30 * second);

    await stop();

    expect(await stopsIn(ops)).toMatchObject([
      { result: 'incomplete', reason: `web-2: ${reason}`, nodes: { names: ['web-2'] } },
    ]);
    expect(web[0].history().at(-1)).toEqual((await stopsIn(ops))[0]);
    expect(await world.finish(client.requests.stopOutcome({ resource: 'shop' }))).toEqual([
      { name: 'web-1' },
      { name: 'web-2', reason },
    ]);
  });

  test('is not audited as a success by a coordinator that has failed to stop', async () => {
    const { world, clock, web } = await cluster(1);
    web[0].service().hasBrokenStop = true;
    const { audit } = web[0].disk;
    audit.length = 0;

    await world.finish(new Client(web[0]).operator.stop('shop'));
    await clock.run(minute);

    expect(new Set(audit.map(({ result }) => result))).toEqual(new Set(['accepted', 'failed']));
  });

  test('counts the nodes that only the command knows of', async () => {
    const { world, clock, ops, client } = await cluster(1);
    const expected = [{ name: 'db', obstacle: 'its entry is gone' }, { name: 'ops' }];

    await world.finish(client.operator.stop('shop', { expected }));
    await clock.run(minute);

    expect(await stopsIn(ops)).toMatchObject([
      { result: 'incomplete', reason: 'db: its entry is gone; ops: it is not responding' },
    ]);
  });

  test('names the nodes that a newer spec has overtaken', async () => {
    const { world, client } = await cluster(1);
    await world.finish(client.operator.stop('shop'));

    await world.finish(client.operator.forget('shop'));

    expect(await world.finish(client.requests.stopOutcome({ resource: 'shop' }))).toEqual([
      {
        name: 'web-1',
        reason: 'a later command has ended the stop (see "tserf deploy history shop")',
      },
    ]);
  });

  test('claims no success if the agent that was waiting for it dies', async () => {
    const { world, clock, web, ops, client } = await cluster(2);
    await world.finish(client.operator.stop('shop'));

    ops.crash();
    await clock.run(minute);

    expect(await stopsIn(web[0])).toMatchObject([{ result: 'incomplete' }]);
  });
});

describe('while an app is stopped', () => {
  const stoppedByAda = { name: 'StoppedError', stop: { by: 'ada' } };

  test('a deploy or a rollback is refused before anything changes or migrates', async () => {
    const { world, deploy, rollback, stop, starts } = await cluster(2, { migrateMs: second });
    await deploy('2');
    await stop();
    const migrations = world.database.runs.length;

    await expect(deploy('3')).rejects.toMatchObject(stoppedByAda);
    await expect(deploy('3', { to: { zone: 'a' } })).rejects.toMatchObject(stoppedByAda);
    await expect(rollback('1')).rejects.toMatchObject(stoppedByAda);
    await expect(deploy('3', { starts: true, to: { zone: 'a' } })).rejects.toThrow('all nodes');

    expect(world.database.runs).toHaveLength(migrations);
    expect(starts()).toEqual(['1,2', '1,2']);
  });

  test('each node refuses, even if the coordinator does not know of the stop', async () => {
    const { world, ops, deploy, stop, starts } = await cluster(2, { migrateMs: second });
    await stop();
    const migrations = world.database.runs.length;
    vi.spyOn(ops.engine().parts.store, 'stopOf').mockReturnValue(undefined);

    const { end } = await deploy('2');

    expect(end?.reason).toMatch(/^web-1 says: shop was stopped by ada at 2/);
    expect(world.database.runs).toHaveLength(migrations);
    expect(starts()).toEqual(['1', '1']);
  });

  test('a later deploy on the other side of a partition does not end the stop', async () => {
    const { world, clock, web, ops, deploy, stop, start, stopped, versions } = await cluster(3);
    world.partition([web[2]]);
    await clock.run(minute);
    await stop(new Client(web[2]));
    expect((await deploy('2')).end?.result).toBe('succeeded');

    world.partition([]);
    await clock.run(2 * minute);

    expect(stopped()).toEqual([true, true, true]);
    expect(
      ops
        .engine()
        .parts.store.allOf('shop')
        .map(({ type }) => type),
    ).toEqual(['stop', 'update']);
    await start();
    expect(versions()).toEqual(['2', '2', '2']);
  });

  test('a dry run reports the stop', async () => {
    const { world, client, stop } = await cluster(2);
    await stop();

    expect(await world.finish(client.dryRun('shop', '2'))).toMatchObject({
      stop: { by: 'ada' },
      groups: [{ nodes: { count: 2 }, changes: [{ diff: '-1' }] }],
    });
  });

  test('forgetting it starts nothing, and the next deploy needs no flag', async () => {
    const { world, clock, client, deploy, stop, stopped } = await cluster(2);
    await stop();

    await world.finish(client.operator.forget('shop'));
    await clock.run(minute);

    expect(stopped()).toEqual([true, true]);
    expect((await deploy('2')).end?.result).toBe('succeeded');
    expect(stopped()).toEqual([false, false]);
  });
});

describe('a stop that has ended', () => {
  test.for(['start', 'deploy with -start', 'forget'])(
    'with a %s does not come back with a node that has missed that and a later deploy',
    async (command) => {
      const { world, clock, web, client, deploy, stop, start } = await cluster(3);
      await stop();
      web[2].crash(5 * minute);
      await clock.run(30 * second);
      if (command === 'forget') await world.finish(client.operator.forget('shop'));
      else await (command === 'start' ? start() : deploy('2', { starts: true }));
      await deploy('3', { to: {} });

      await clock.run(6 * minute);

      expect(web.map((each) => each.service().isServing)).toEqual([true, true, true]);
      expect(web[2].engine().parts.store.allOf('shop')).toMatchObject([{ version: '3' }]);
    },
  );
});

describe('a start', () => {
  test('gives each node its desired version, and leaves the way back as it was', async () => {
    const { web, deploy, rollback, stop, start, starts, versions, status } = await cluster(3);
    await deploy('2', { to: { zone: 'a' } });
    await stop();

    const progress = await start();

    expect(progress).toMatchObject({ action: 'start', end: { result: 'succeeded' } });
    expect(starts()).toEqual(['1,2,2', '1,1', '1,1']);
    expect(await status()).toMatchObject({
      exitCode: 0,
      text: expect.not.stringContaining('stop'),
    });
    expect(web[0].history().map(({ action }) => action)).toEqual(
      expect.arrayContaining(['stop', 'start']),
    );
    await rollback('1', { zone: 'a' });
    expect(versions()).toEqual(['1', '1', '1']);
  });

  test('names a node whose version was forgotten, and is incomplete', async () => {
    const { world, client, deploy, stop, start, stopped } = await cluster(2);
    await world.finish(client.operator.forget('shop'));
    await deploy('2', { to: { zone: 'a' } });
    await stop();

    const { end } = await start();

    expect(end).toMatchObject({
      result: 'incomplete',
      reason: expect.stringMatching(/^web-2: it stays stopped, because its version was forgotten/),
    });
    expect(stopped()).toEqual([false, true]);
  });

  test('reaches a node that was offline, and installs the app on a new one', async () => {
    const { world, clock, web, stop, start } = await cluster(3);
    await stop();
    web[1].recreate(second);
    web[2].crash(3 * minute);
    await clock.run(minute);

    expect(statesOf(await start())).toMatchObject({ 'web-1': 'done', 'web-2': 'done' });

    await world.until(() => web[2].service().isServing);
  });
});

describe.for([{ overlapping: [] }, { overlapping: ['shop'] }])('a stopped app (%o)', (options) => {
  test.for(['start', 'deploy', 'repeated deploy'])(
    'is stopped again after a failed %s, without a start of the old release',
    async (command) => {
      const { clock, web, deploy, stop, start, stopped, starts, versions, warnings } =
        await cluster(2, options);
      await stop();
      web[1].service().settings = 'bad';
      const version = command === 'deploy' ? '2' : '1';

      const progress = await (command === 'start' ? start() : deploy(version, { starts: true }));

      expect(statesOf(progress)).toEqual({ 'web-1': 'undone', 'web-2': 'failed' });
      expect(progress.end?.reason).toMatch(/\(it is stopped again\)$/);
      expect(stopped()).toEqual([true, true]);
      await clock.run(2 * minute);
      expect(starts()).toEqual([`1,${version}`, `1,${version}`]);
      expect(versions()).toEqual(['1', '1']);
      expect(warnings()).toEqual([]);
    },
  );

  test('that cannot be stopped after a failed deploy says so, and stops later', async () => {
    const { world, web, deploy, stop, stopped, starts } = await cluster(1, options);
    await stop();
    web[0].service().hasBrokenStop = true;

    const { end } = await deploy('bad', { starts: true });

    expect(end?.reason).toMatch(/\(stopping it also failed: the unit is stuck\)$/);
    web[0].service().hasBrokenStop = false;
    await world.until(() => stopped().every(Boolean));
    expect(starts()).toEqual(['1,bad']);
  });

  test('is stopped again although the agent crashes on the way back', async () => {
    const { world, web, begin, stop, stopped, starts } = await cluster(1, options);
    await stop();
    const rollout = begin('shop', 'bad', { starts: true });
    const phase = () => web[0].engine().parts.executors.find('shop')?.phase;
    await world.until(() => phase() === 'rolling back: stopping');

    web[0].crash(second);

    expect((await world.finish(rollout)).end?.reason).toMatch(/\(it is stopped again\)$/);
    expect([stopped(), starts()]).toEqual([[true], ['1,bad']]);
  });

  test('is started by reconciliation if its stop ends while the way back is stopping it', async () => {
    const { world, web, begin, stop, starts } = await cluster(1, options);
    await stop();
    const rollout = begin('shop', 'bad', { starts: true });
    const { executors, store } = web[0].engine().parts;
    await world.until(() => executors.find('shop')?.phase === 'rolling back: stopping');

    vi.spyOn(store, 'stopOf').mockReturnValue(undefined);

    expect((await world.finish(rollout)).end?.reason).toMatch(/\(it is stopped again\)$/);
    await world.until(() => web[0].service().isServing);
    expect(starts()).toEqual(['1,bad,1']);
  });

  test('is started by a rollback with -start, whose draft says so', async () => {
    const { world, client, deploy, stop, stopped, versions } = await cluster(2, options);
    await deploy('2');
    await stop();
    const change = {
      type: 'rollback',
      resource: 'shop',
      version: '1',
      to: {},
      starts: true,
    } as const;

    const turn = await world.finish(client.requests.turn({ change, by: 'ada' }));
    await world.finish(client.follow(client.rollback('shop', '1', {}, true)));
    await world.clock.run(minute);

    expect(turn).toMatchObject({ draft: { subject: { stop: { by: 'ada' } } } });
    expect(stopped()).toEqual([false, false]);
    expect(versions()).toEqual(['1', '1']);
  });

  test('gets no visitors from an interrupted deploy of the version that a node has missed', async () => {
    const { world, clock, web, ops, begin, stop, stopped, versions } = await cluster(2, options);
    web[0].crash(2 * minute);
    await clock.run(30 * second);
    await world.finish(begin('shop', '2', { plan: { allowDowntime: true } }));
    await stop();
    await clock.run(3 * minute);
    expect([versions(), stopped()]).toEqual([
      ['1', '2'],
      [true, true],
    ]);
    void begin('shop', '2', { starts: true }).catch(() => undefined);
    await world.until(() => !web[0].service().isStopped);

    ops.crash();
    web[0].cutPower(10 * second);

    for (let seconds = 0; seconds < 120; seconds += 1) {
      await clock.run(second);
      expect(web[0].service().isServing).toBe(false);
    }
    expect(stopped()).toEqual([true, true]);
  });

  test('is stopped again if the coordinator of its start dies', async () => {
    const { world, clock, web, ops, client, stop, stopped } = await cluster(2, options);
    await stop();
    await world.finish(client.start('shop'));
    await world.until(() => web[0].service().isServing);

    ops.crash();
    await clock.run(2 * minute);

    expect(stopped()).toEqual([true, true]);
  });
});

test('a stop that has ended does not come back after a deploy that knew of neither', async () => {
  const { world, clock, web, deploy, stop, stopped } = await cluster(5);
  const [starter, absent] = web.slice(3) as [Machine, Machine];
  const client = new Client(starter);
  world.partition([starter, absent]);
  await clock.run(minute);
  await stop(client);
  absent.crash();
  await clock.run(30 * second);
  await world.finish(client.follow(client.start('shop')));
  await deploy('2', { to: {} });
  world.partition([]);
  await clock.run(2 * minute);

  absent.start();
  await clock.run(2 * minute);

  expect(stopped()).toEqual(web.map(() => false));
});

test('a rollback with -start ends the stop also for nodes that it does not select', async () => {
  const { world, clock, web, client, deploy, stop, stopped } = await cluster(2);
  await deploy('2');
  await stop();
  await world.finish(client.follow(client.rollback('shop', '1', {}, true)));

  web[1].tags = { role: 'spare' };
  web[1].reload();
  await clock.run(minute);

  expect(stopped()).toEqual([false, false]);
  expect((await deploy('3', { to: {} })).end?.result).toBe('succeeded');
});

test.for([1, 3])('a start is no outage in the status, with %i servers', async (size) => {
  const { world, clock, ops, client } = await runningCluster(size);
  const stateOf = () =>
    ops.agent?.inventory.status().services.find(({ name }) => name === 'shop')?.state;
  await world.finish(client.operator.stop('shop'));
  await clock.run(20 * second);
  const states = new Set();

  void client.start('shop');
  await clock.run(minute, () => void states.add(stateOf()));

  expect([...states]).toEqual(['stopped', 'starting', 'ok']);
});
