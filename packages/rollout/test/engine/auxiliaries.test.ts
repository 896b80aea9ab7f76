// @module-tag ci
import { expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

async function clusterWithSecrets() {
  const cluster = await runningCluster(3);
  const { world, web, ops, client } = cluster;
  return {
    ...cluster,
    set: (version: string) => world.finish(client.follow(client.setSecrets('shop', version))),
    async interrupt(version: string) {
      await world.finish(client.setSecrets('shop', version));
      await world.until(() => web[1].service().secrets.applied === version);
      ops.recreate(second);
    },
    /** The distinct versions that are stored or in use. */
    secrets() {
      const all = web.map((machine) => machine.service().secrets);
      return [...new Set(all.flatMap(({ stored, applied }) => [stored, applied]))];
    },
  };
}

test.for([undefined, 's1'])(
  'nodes return to the secrets %s if the coordinator dies',
  async (committed) => {
    const { clock, set, interrupt, secrets } = await clusterWithSecrets();
    if (committed !== undefined) await set(committed);

    await interrupt('s2');
    await clock.run(3 * minute);

    expect(secrets()).toEqual([committed]);
  },
);

test('if the cluster loses its specs, the newest secrets stay, and reach a new node', async () => {
  const { world, clock, web, set, deploy, secrets } = await clusterWithSecrets();
  await set('s0');
  await clock.run(5 * second);
  web[2].crash();
  await clock.run(minute);
  await set('s1');
  await clock.run(5 * second);

  for (const machine of world.machines) {
    machine.crash(second);
    machine.disk.state.deploy.delete('specs.json');
  }
  web[2].start();
  await clock.run(3 * minute);
  await deploy('2');
  web[0].recreate(second);
  await clock.run(3 * minute);

  expect(secrets()).toEqual(['s1']);
});

test('a node that crashes between storing secrets and restarting its app restarts it later', async () => {
  const { world, clock, web, client, secrets } = await clusterWithSecrets();
  const rollout = client.follow(client.setSecrets('shop', 's1', { plan: { maxFailures: 1 } }));
  await world.until(() => web[2].service().secrets.stored === 's1');
  await clock.run(second / 2);
  web[2].crash();
  expect((await world.finish(rollout)).end).toMatchObject({ result: 'incomplete' });
  expect(secrets()).toEqual(['s1', undefined]);

  web[2].start();
  await clock.run(minute);

  expect(secrets()).toEqual(['s1']);
});

test.for([
  ['deploy', 'shop/secrets'],
  ['files', 'shop.conf'],
] as const)("an app's status names the running %s of %s", async ([plugin, resource]) => {
  const { world, clock, ops, client, begin } = await runningCluster(2);
  void (plugin === 'deploy' ? client.setSecrets('shop', 's1') : begin(resource, '1'));
  await clock.run(3 * second);

  const { resources } = await world.finish(client.requests.status({ resource: 'shop' }));

  const { command } = ops.engine(plugin).parts.host.kind;
  expect(resources[0]?.nodes[0]?.relatedRollout).toEqual({ command, resource });
});
