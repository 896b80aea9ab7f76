import { TestOperator } from '@tserf/agent/testing';
import { parseTrust } from '@tserf/signing';
import { expect, test } from 'vitest';
import type { SpecFields } from '../../src/protocol/spec.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { committed, Rogue, seal } from './world/rogue.js';
import { ada } from './world/trust.js';

const bob = new TestOperator('bob');

const expired = { code: 'unauthorized', message: expect.stringContaining('of bob expired at') };

/** Starts a cluster with version 1 on two servers. The key of `expiring` will expire soon. */
async function startCluster(expiring = bob, validMs = 3 * minute) {
  const cluster = await runningCluster(2);
  const { world, clock, web, ops } = cluster;
  const time = new Date(ops.clockMs() + validMs).toISOString().replace(/[-:T]|\.\d+/g, '');
  const lines = [ada, bob].map((each) =>
    each === expiring ? each.line.replace(' ', ` valid-before="${time}",`) : each.line,
  );
  world.trust = parseTrust({ operators: lines.join('\n') });
  world.isContentEverywhere = true;
  const validAtMs = ops.clockMs() + validMs - 2 * second;
  return {
    ...cluster,
    rogue: new Rogue(web[0]),
    expire: () => clock.run(validMs + second),
    /** Creates a spec that claims to have been signed while Bob's key was valid. */
    backdated: (fields: Partial<SpecFields> = {}) =>
      seal({ version: '9', to: { role: 'web' }, atMs: validAtMs, ...fields }, (all) =>
        bob.sign(all),
      ),
    async problems() {
      const { resources } = await world.finish(cluster.client.requests.status({}));
      return resources[0]?.nodes.map(({ problem }) => problem);
    },
  };
}

test('a node that was online neither admits nor stores a backdated spec, even after a crash', async () => {
  const { clock, web, rogue, expire, backdated, versions } = await startCluster();
  await expire();
  web[0].crash(second);
  await clock.run(30 * second);
  const sealed = backdated();

  await rogue.lease(sealed);
  expect(await rogue.admit(sealed)).toMatchObject(expired);
  expect(await rogue.send('commit', { envelope: committed(sealed) })).toMatchObject(expired);
  await rogue.release();

  await clock.run(minute);
  expect(versions()).toEqual(['1', '1']);
});

test('status warns about a version whose signer was removed, even though the nodes have it', async () => {
  const { world, client } = await startCluster();

  world.trust = parseTrust({ operators: bob.line });

  const { resources } = await world.finish(client.requests.status({}));
  expect(resources[0]?.nodes[0]).toMatchObject({
    isCurrent: true,
    warning: expect.stringContaining('new nodes will not get it until it is signed again'),
  });
});

test('a backdated spec does not count as the first one by using another name for a resource', async () => {
  const { clock, rogue, expire, backdated } = await startCluster();
  await expire();
  await clock.run(61 * minute);
  const commit = (resource: string) =>
    rogue.send('commit', { envelope: committed(backdated({ resource })) });

  expect(await commit('shop/a')).toMatchObject(expired);
  expect(await commit('blog')).toEqual({ status: 'ok' });
});

test('an agent does not coordinate a backdated spec', async () => {
  const { world, client, expire, backdated } = await startCluster();
  await expire();
  const { envelope, key } = backdated();

  const started = client.requests.start({ envelope, privateKey: key.privateKey });

  await expect(world.finish(started)).rejects.toThrow('of bob expired at');
});

test('a release reaches an offline node and a new node after its signer has expired', async () => {
  const { clock, web, deploy, expire, versions } = await startCluster(ada, 5 * minute);
  web[1].crash();
  await clock.run(2 * minute);
  await deploy('2', { plan: { allowDowntime: true } });
  await expire();

  web[1].start();
  await clock.run(minute);
  expect(versions()).toEqual(['2', '2']);
  web[1].recreate(second);
  await clock.run(minute);
  expect(versions()).toEqual(['2', '2']);
});

test('a sensitive spec does not outlive its signer, and status reports what to re-sign', async () => {
  const { world, clock, web, expire, versions, problems, deploy } = await startCluster(ada);
  const { trust } = world;
  world.isSensitive = true;
  world.trust = parseTrust({ operators: ada.line });
  await deploy('2');
  world.trust = trust;
  await expire();

  web[1].recreate(second);
  await clock.run(minute);

  expect(versions()).toEqual(['2', undefined]);
  expect(await problems()).toEqual([
    undefined,
    expect.stringContaining('2 must be signed again: the key of ada expired'),
  ]);
  world.trust = parseTrust({ operators: ada.line });
  await deploy('2');
  expect(await problems()).toEqual([undefined, undefined]);
});

test('a sensitive spec that was admitted and abandoned cannot be committed after the expiry', async () => {
  const { world, ops, rogue, expire, backdated } = await startCluster();
  world.isSensitive = true;
  const sealed = backdated({ atMs: ops.clockMs() });
  await rogue.lease(sealed);
  expect(await rogue.admit(sealed)).toMatchObject({ status: 'admitted' });
  await rogue.release();

  await expire();

  expect(await rogue.send('commit', { envelope: committed(sealed) })).toMatchObject(expired);
});

test('status reports that a removed operator’s release must be signed again', async () => {
  const { world, clock, web, problems } = await startCluster();
  world.trust = parseTrust({ operators: bob.line });

  web[1].recreate(second);
  await clock.run(minute);

  expect(await problems()).toEqual([
    undefined,
    expect.stringMatching(/^1 must be signed again: .* is not in the operators file/),
  ]);
});

test('a rollout that started in time finishes, even if its signer expires in the meantime', async () => {
  const { world, web, ops, deploy, versions } = await startCluster(ada, 3 * second);
  world.isSensitive = true;

  const { end, spec } = await deploy('2');

  expect(end?.result).toBe('succeeded');
  expect(end?.atMs).toBeGreaterThan(spec.atMs + 3 * second);
  expect(versions()).toEqual(['2', '2']);
  for (const machine of [...web, ops])
    expect(machine.engine().parts.store.newest('shop')?.version).toBe('2');
});

test.for(['original', 'undoes'] as const)('a backdated %s is not valid evidence', async (field) => {
  const { ops, rogue, expire, backdated } = await startCluster();
  await expire();
  const flag = field === 'original' ? { isKept: true } : { isRollback: true };
  const honest = seal({ version: '9', to: { role: 'web' }, atMs: ops.clockMs(), ...flag });
  const envelope = { ...honest.envelope, [field]: backdated().envelope.spec };
  const sealed = { ...honest, envelope };

  await rogue.lease(sealed);

  expect(await rogue.admit(sealed)).toMatchObject(expired);
  expect(await rogue.send('commit', { envelope: committed(sealed) })).toMatchObject(expired);
});

test('specs that a node saw before the expiry remain valid evidence for a rollback', async () => {
  const { world, ops, web, rogue, deploy, expire } = await startCluster(ada);
  const { store } = web[0].engine().parts;
  const original = store.newest('shop')?.envelope.spec;
  const undoes = (await deploy('2')).spec.envelope.spec;
  await expire();
  world.isSensitive = true;
  const fields = { version: '1', to: { role: 'web' }, isKept: true, isRollback: true };
  const back = seal({ ...fields, atMs: ops.clockMs() }, (all) => bob.sign(all));
  const sealed = { ...back, envelope: { ...back.envelope, original, undoes } };

  await rogue.lease(sealed);

  expect(await rogue.admit(sealed)).toMatchObject({ status: 'admitted' });
});
