// @module-tag ci
import { TestOperator } from '@tserf/agent/testing';
import { parseTrust } from '@tserf/signing';
import { describe, expect, test } from 'vitest';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { committed, Rogue, seal } from './world/rogue.js';
import { pluginOf } from './world/service.js';
import { ada } from './world/trust.js';

const bob = new TestOperator('bob');

/** Starts a cluster with version 1 on two servers, signed by Ada. It trusts Bob too. */
async function startCluster() {
  const cluster = await runningCluster(2);
  const { world, ops } = cluster;
  const trust = (...lines: string[]) => {
    world.trust = parseTrust({ operators: lines.join('\n') });
  };
  trust(ada.line, bob.line);
  world.isContentEverywhere = true;
  return {
    ...cluster,
    trust,
    /** Returns an operator's line, with an expiry. */
    expiring: ({ line }: TestOperator, afterMs = 60 * minute) => {
      const time = new Date(ops.clockMs() + afterMs).toISOString().replace(/[-:T]|\.\d+/g, '');
      return line.replace(' ', ` valid-before="${time}",`);
    },
    bobs: Object.assign(new Client(ops), { signer: bob }),
    async nodes() {
      const { resources } = await world.finish(cluster.client.requests.status({}));
      return resources[0]?.nodes ?? [];
    },
  };
}

type Cluster = Awaited<ReturnType<typeof startCluster>>;

describe('a key with an expiry', () => {
  const hasExpiry = 'the key of bob has an expiry';

  test.for<[string, (cluster: Cluster) => Promise<unknown>]>([
    ['deploy', ({ bobs }) => bobs.update('shop', '3')],
    ['roll back', ({ bobs }) => bobs.rollback('shop', '1')],
    ['stop', ({ bobs }) => bobs.operator.stop('shop')],
    ['start', ({ bobs }) => bobs.start('shop')],
    ['forget', ({ bobs }) => bobs.operator.forget('shop')],
  ])('cannot %s', async ([, command]) => {
    const cluster = await startCluster();
    await cluster.deploy('2');
    cluster.trust(ada.line, cluster.expiring(bob));

    await expect(cluster.world.finish(command(cluster))).rejects.toThrow(hasExpiry);
  });

  test('is refused by each node, not only by the coordinator', async () => {
    const { clock, web, ops, trust, expiring, versions } = await startCluster();
    trust(ada.line, expiring(bob));
    const rogue = new Rogue(web[0]);
    const fields = { version: '9', to: { role: 'web' }, atMs: ops.clockMs() };
    const sealed = seal(fields, (all) => bob.sign(all));
    const refused = { code: 'unauthorized', message: expect.stringContaining(hasExpiry) };

    await rogue.lease(sealed);
    expect(await rogue.admit(sealed)).toMatchObject(refused);
    expect(await rogue.send('commit', { envelope: committed(sealed) })).toMatchObject(refused);
    await rogue.release();

    await clock.run(minute);
    expect(versions()).toEqual(['1', '1']);
  });

  test('can restart until it expires, even if it backdates the command', async () => {
    const { world, clock, web, ops, trust, expiring, bobs } = await startCluster();
    trust(ada.line, expiring(bob, 3 * minute));
    const atMs = ops.clockMs() + 2 * minute;
    const { end } = await world.finish(bobs.follow(bobs.restart('shop')));
    expect(end?.result).toBe('succeeded');

    await clock.run(3 * minute);
    const sealed = seal(
      { type: 'restart', plan: { canary: 0, batch: '1', maxFailures: 0 }, atMs },
      (all) => bob.sign(all),
    );
    const rogue = new Rogue(web[0]);
    await rogue.lease(sealed);

    expect(await rogue.admit(sealed)).toMatchObject({
      message: expect.stringContaining('the key of bob expired at'),
    });
  });
});

describe.for<[string, (cluster: Cluster, operator: TestOperator) => string]>([
  ['is not in the operators file', () => ''],
  ['has an expiry', ({ expiring }, operator) => expiring(operator)],
])('once a signer %s', ([reason, lineOf]) => {
  const distrust = (cluster: Cluster, operator: TestOperator) =>
    cluster.trust((operator === ada ? bob : ada).line, lineOf(cluster, operator));

  test('nodes keep its version, with a warning, and a new node does not get it', async () => {
    const cluster = await startCluster();
    const { clock, web, versions, nodes } = cluster;
    distrust(cluster, ada);

    web[1].recreate(second);
    await clock.run(minute);

    expect(versions()).toEqual(['1', undefined]);
    expect(await nodes()).toMatchObject([
      { isCurrent: true, warning: expect.stringMatching(`^new nodes will not get it.*${reason}`) },
      { problem: expect.stringMatching(`^1 must be rolled out again: .*${reason}`) },
    ]);
  });

  test('a new node says why it has no version, even if the viewer lacks the spec too', async () => {
    const cluster = await startCluster();
    const { clock, web, ops, nodes } = cluster;
    distrust(cluster, ada);

    web[1].recreate(second);
    ops.recreate(second);
    await clock.run(minute);

    expect((await nodes())[1]).toMatchObject({
      isCurrent: false,
      problem: expect.stringMatching(`^1 must be rolled out again: .*${reason}`),
    });
  });

  test('a new node that rejects both the version and its secrets names both', async () => {
    const cluster = await startCluster();
    const { world, clock, web, client, nodes } = cluster;
    await world.finish(client.follow(client.setSecrets('shop', 'a')));
    distrust(cluster, ada);

    web[1].recreate(second);
    await clock.run(minute);

    expect((await nodes())[1]?.problem).toMatch(/^1 must be rolled.*; waiting for shop\/secrets/);
  });

  test('another key can roll out its version again, without a restart', async () => {
    const cluster = await startCluster();
    const { world, web, bobs, versions } = cluster;
    distrust(cluster, ada);

    await world.finish(bobs.follow(bobs.update('shop', '1')));
    web[1].recreate(second);
    await world.until(() => versions()[1] === undefined);
    await world.until(() => versions()[1] === '1');

    expect(web[0].service().started).toEqual(['1']);
  });

  test('a start refuses its version, also on a new node, and says how to deploy it again', async () => {
    const cluster = await startCluster();
    const { world, clock, web, client, bobs, versions } = cluster;
    await world.finish(bobs.follow(bobs.update('shop', '2')));
    await world.finish(client.operator.stop('shop'));
    web[1].recreate(second);
    await clock.run(minute);
    distrust(cluster, bob);

    const { end } = await world.finish(client.follow(client.start('shop')));

    expect(end?.reason).toMatch(
      `says: 2 must be rolled out again (repeat the "tserf deploy" that uploaded it, with a trusted key and -start)`,
    );
    expect(web.map((each) => each.service().started)).toEqual([['1', '2'], []]);
    await cluster.deploy('2', { starts: true });
    expect(versions()).toEqual(['2', '2']);
  });

  test('a start refuses its version while the runtime cannot tell what runs', async () => {
    const cluster = await startCluster();
    const { world, clock, web, bobs } = cluster;
    await world.finish(bobs.operator.stop('shop'));
    await clock.run(20 * second);
    distrust(cluster, ada);
    for (const machine of web) {
      machine.service().isRuntimeSilent = true;
      machine.crash(second);
    }
    await clock.run(minute);

    const { end } = await world.finish(bobs.follow(bobs.start('shop')));

    expect(end?.reason).toContain('1 must be rolled out again');
    expect(web[0].agent?.services.node.list()[0]).toMatchObject({ condition: 'empty' });
  });

  test('a dry run mentions its stop, although a new coordinator rejects it', async () => {
    const cluster = await startCluster();
    const { world, clock, ops, client, bobs } = cluster;
    await world.finish(bobs.operator.stop('shop'));
    distrust(cluster, bob);
    ops.recreate(second);
    await clock.run(minute);

    expect((await world.finish(client.dryRun('shop', '2'))).stop).toBeDefined();
  });

  test('a start says how to deploy again if only new nodes are left', async () => {
    const cluster = await startCluster();
    const { world, clock, web, bobs, versions } = cluster;
    await world.finish(bobs.operator.stop('shop'));
    distrust(cluster, ada);
    for (const machine of web) machine.recreate(second);
    await clock.run(minute);

    const { end } = await world.finish(bobs.follow(bobs.start('shop')));

    expect(end?.reason).toBe(
      'no live target has a release of shop: install one with "tserf deploy -start"',
    );
    await world.finish(bobs.follow(bobs.update('shop', '2', { starts: true })));
    expect(versions()).toEqual(['2', '2']);
  });

  test.for(['stop', 'start'])('a node that has missed its %s asks for another', async (verb) => {
    const cluster = await startCluster();
    const { world, clock, web, client, bobs, nodes } = cluster;
    const command = (via: Client) =>
      world.finish<unknown>(
        verb === 'stop' ? via.operator.stop('shop') : via.follow(via.start('shop')),
      );
    if (verb === 'start') await world.finish(client.operator.stop('shop'));
    await clock.run(20 * second);
    web[1].crash();
    await clock.run(30 * second);
    await command(bobs);
    distrust(cluster, bob);

    web[1].start();
    await clock.run(minute);
    expect((await nodes())[1]?.warning).toMatch(new RegExp(`stopped or started again.*${reason}`));

    await command(client);
    await clock.run(30 * second);
    expect(web[1].service().isStopped).toBe(verb === 'stop');
    expect((await nodes())[1]?.warning).toBeUndefined();
  });

  test.for(['start', 'deploy'])(
    'a member without the app that has missed its %s says why it shows a stop',
    async (verb) => {
      const cluster = await startCluster();
      const { world, clock, web, ops, client, nodes } = cluster;
      await world.finish(client.operator.stop('shop'));
      await clock.run(20 * second);
      ops.crash();
      await clock.run(30 * second);
      const bobs = Object.assign(new Client(web[0]), { signer: bob });
      await world.finish(
        bobs.follow(
          verb === 'start' ? bobs.start('shop') : bobs.update('shop', '2', { starts: true }),
        ),
      );
      distrust(cluster, bob);

      ops.start();
      await clock.run(minute);
      const advised = {
        isCurrent: false,
        warning: expect.stringMatching(`it must be stopped or started again.*${reason}`),
      };
      expect(await nodes()).toMatchObject([advised, advised]);

      await world.finish(client.follow(client.update('shop', '3', { starts: true })));
      expect((await nodes()).map(({ stop, warning }) => stop ?? warning)).toEqual([
        undefined,
        undefined,
      ]);
    },
  );

  test('the nodes that have its stop ask for another, since a new coordinator rejects it', async () => {
    const cluster = await startCluster();
    const { world, clock, ops, bobs, nodes } = cluster;
    await world.finish(bobs.operator.stop('shop'));
    distrust(cluster, bob);
    ops.recreate(second);
    await clock.run(minute);

    const advised = {
      stop: { atMs: expect.any(Number) },
      isCurrent: true,
      warning: expect.stringMatching(`^it must be stopped or started again.*${reason}`),
    };
    expect(await nodes()).toMatchObject([advised, advised]);
  });

  test('a new node that has rejected its stop does not start the app after a restart', async () => {
    const cluster = await startCluster();
    const { world, clock, web, bobs } = cluster;
    await world.finish(bobs.operator.stop('shop'));
    distrust(cluster, bob);
    web[1].recreate(second);
    await clock.run(minute);

    // The version is known and its files can be fetched, but no peer's specs arrive.
    world.network.drops = ({ plugin, to, from }) =>
      plugin === 'deploy' && [to, from].includes(web[1]);
    web[1].crash(second);
    await clock.run(3 * minute);

    expect(web[1].service().started).toEqual([]);
  });

  test('a deploy with -start includes a new node that has rejected its stop', async () => {
    const cluster = await startCluster();
    const { world, clock, web, bobs, deploy, versions } = cluster;
    await world.finish(bobs.operator.stop('shop'));
    distrust(cluster, bob);
    web[1].recreate(second);
    await clock.run(minute);

    expect((await deploy('2', { starts: true })).end?.result).toBe('succeeded');
    expect(versions()).toEqual(['2', '2']);
  });

  test('a new coordinator, which has rejected its version, stops the app and says why it cannot start it', async () => {
    const cluster = await startCluster();
    const { world, clock, web, ops, bobs } = cluster;
    distrust(cluster, ada);
    ops.recreate(second);
    await clock.run(minute);

    await world.finish(bobs.operator.stop('shop'));

    await world.until(() => web.every((each) => each.service().isStopped));
    await expect(world.finish(bobs.start('shop'))).rejects.toThrow(
      new RegExp(`^shop must be rolled out again: .*${reason}`),
    );
  });

  test('the version that a node runs is still restarted, and restored after a failure', async () => {
    const cluster = await startCluster();
    const { world, web, bobs } = cluster;
    distrust(cluster, ada);

    const restart = await world.finish(bobs.follow(bobs.restart('shop')));
    const secrets = await world.finish(bobs.follow(bobs.setSecrets('shop', 'new')));
    await world.finish(bobs.follow(bobs.update('shop', 'bad')));

    expect([restart.end?.result, secrets.end?.result]).toEqual(['succeeded', 'succeeded']);
    expect(web[0].service().started).toEqual(['1', '1', '1', 'bad', '1']);
  });

  test('a stopped node whose catch-up fails does not go back to its version', async () => {
    const cluster = await startCluster();
    const { world, clock, web, bobs } = cluster;
    await world.finish(bobs.operator.stop('shop'));
    await clock.run(30 * second);
    web[1].crash(3 * minute);
    await clock.run(30 * second);
    distrust(cluster, ada);
    await world.finish(bobs.follow(bobs.update('shop', '2', { starts: true })));
    web[1].service().settings = 'bad';

    await world.until(() => web[1].service().started.includes('2'));
    await clock.run(50 * second);

    expect(web[1].service()).toMatchObject({ started: ['1', '2'], isStopped: true });
  });

  test('its signature no longer backs a rollback', async () => {
    const cluster = await startCluster();
    const { world, bobs } = cluster;
    await world.finish(bobs.follow(bobs.update('shop', '2')));
    distrust(cluster, ada);

    await expect(world.finish(bobs.rollback('shop', '1'))).rejects.toThrow(
      'no current operator has signed the content of 1',
    );
  });

  test('its running rollout fails, and the nodes return to the stored spec', async () => {
    const cluster = await startCluster();
    const { world, clock, bobs, versions } = cluster;
    const progress = bobs.follow(bobs.update('shop', '2'));
    await world.until(() => versions().every((version) => version === '2'));

    distrust(cluster, bob);

    expect((await world.finish(progress)).end?.reason).toMatch(/commit was rejected/);
    await clock.run(minute);
    expect(versions()).toEqual(['1', '1']);
    expect((await cluster.nodes()).map(({ problem }) => problem)).toEqual([undefined, undefined]);
  });

  test.for(['shop.conf', 'shop/secrets'])(
    'a first release waits for its %s, until that is rolled out again',
    async (resource) => {
      const cluster = await startCluster();
      const { world, clock, web, ops, nodes } = cluster;
      const rollOut = (signer: TestOperator, version: string) => {
        const client = Object.assign(new Client(ops, pluginOf(resource)), { signer });
        const options = { plan: { allowDowntime: true } };
        const started =
          resource === 'shop.conf'
            ? client.update(resource, version, options)
            : client.setSecrets('shop', version, options);
        return world.finish(client.follow(started));
      };
      await rollOut(bob, 'a');
      distrust(cluster, bob);

      web[1].recreate(second);
      await clock.run(2 * minute);
      expect((await nodes())[1]?.problem).toMatch(
        new RegExp(`waiting for ${resource}: it must be rolled out again.*${reason}`),
      );
      expect(web[1].service().started).toEqual([]);

      expect((await rollOut(ada, 'b')).end).toMatchObject({ result: 'succeeded' });
      await clock.run(minute);
      expect(web[1].service().started).toContain('1');
    },
  );
});

test('a way back to an untrusted version that fails is repeated by reconciliation', async () => {
  const { world, clock, web, client } = await runningCluster(1, { overlapping: ['shop'] });
  const app = web[0].service();
  world.trust = parseTrust({ operators: bob.line });
  world.signers.distrust(ada.name);
  client.signer = bob;
  const rollout = await world.finish(client.update('shop', '2'));
  await world.until(() => app.visited?.version === '2');

  Object.assign(app.spare ?? {}, { healthyUntilMs: 0 });
  await world.finish(client.operator.control('cancel', 'shop', rollout));
  await clock.run(3 * minute);

  expect(app).toMatchObject({ started: ['1', '2', '1'], visited: { version: '1' } });
});

test('a forged spec that is dated in the future does not hold back a first release', async () => {
  const { world, clock, web, ops } = await startCluster();
  const fields = { resource: 'shop/secrets', version: 'x', atMs: ops.clockMs() + 60 * minute };
  const forged = seal(fields, (all) => new TestOperator('eve').sign(all));

  web[1].recreate(second);
  await world.until(() => web[1].agent !== undefined);
  const reply = await new Rogue(web[1]).send('commit', { envelope: committed(forged) });
  expect(reply).toMatchObject({ code: 'unauthorized' });
  expect(web[1].service().started).toEqual([]);
  await clock.run(minute);

  expect(web[1].service().started).toEqual(['1']);
});

test('a rejected file no longer holds back a node whose tags have changed', async () => {
  const { world, clock, web, ops, trust } = await startCluster();
  const bobs = Object.assign(new Client(ops, 'files'), { signer: bob });
  await world.finish(bobs.follow(bobs.update('shop.conf', 'a', { to: { zone: 'b' } })));
  trust(ada.line);
  web[1].recreate(second);
  await clock.run(minute);
  expect(web[1].service().started).toEqual([]);

  web[1].tags = { role: 'web', zone: 'c' };
  await clock.run(minute);

  expect(web[1].service().started).toEqual(['1']);
});
