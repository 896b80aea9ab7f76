// @module-tag ci
import { TestOperator } from '@tserf/agent/testing';
import { parseTrust } from '@tserf/signing';
import { expect, test } from 'vitest';
import { readSpec, type SpecFields, specIdOf } from '../../src/protocol/spec.js';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { committed, Rogue, seal } from './world/rogue.js';
import { pluginOf } from './world/service.js';
import { ada } from './world/trust.js';

const bob = new TestOperator('bob');

const expired = { code: 'unauthorized', message: expect.stringContaining('of bob expired at') };

const sshTime = (atMs: number) => new Date(atMs).toISOString().replace(/[-:T]|\.\d+/g, '');

/** Starts a cluster with version 1 on two servers. The key of `expiring` will expire soon. */
async function startCluster(expiring = bob, validMs = 3 * minute) {
  const cluster = await runningCluster(2);
  const { world, clock, web, ops } = cluster;
  const time = sshTime(ops.clockMs() + validMs);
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
    async signAgain(resource = 'shop', signer = bob) {
      const client = Object.assign(new Client(ops, pluginOf(resource)), { signer });
      for (const { id } of await world.finish(client.requests.expiring({ resource })))
        expect(await world.finish(client.operator.renew(resource, id))).toEqual({});
    },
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

test('a backdated spec is not stored, even for a resource that has none yet', async () => {
  const { rogue, expire, backdated } = await startCluster();
  await expire();
  const envelope = committed(backdated({ resource: 'blog' }));

  expect(await rogue.send('commit', { envelope })).toMatchObject(expired);
});

test('an agent does not coordinate a backdated spec', async () => {
  const { world, client, expire, backdated } = await startCluster();
  await expire();
  const { envelope, key } = backdated();

  const started = client.requests.start({ envelope, privateKey: key.privateKey });

  await expect(world.finish(started)).rejects.toThrow('of bob expired at');
});

test.for([
  ['returning', '1'],
  ['new', undefined],
] as const)('a %s node gets nothing until the spec is signed again', async ([which, version]) => {
  const cluster = await startCluster(ada, 5 * minute);
  const { clock, web, deploy, expire, versions, problems, signAgain } = cluster;
  web[1].crash();
  await clock.run(2 * minute);
  await deploy('2', { plan: { allowDowntime: true } });
  await expire();

  web[1].start();
  await clock.run(second);
  if (which === 'new') web[1].recreate(second);
  await clock.run(minute);
  expect(versions()).toEqual(['2', version]);
  expect(await problems()).toEqual([
    undefined,
    expect.stringMatching(/^2 must be signed again: the key of ada expired.*deploy sign shop/),
  ]);
  const viaLateNode = await cluster.world.finish(new Client(web[1]).requests.status({}));
  expect(viaLateNode.resources[0]?.nodes).toMatchObject([
    { desired: '2', isCurrent: true },
    { desired: '2', isCurrent: false },
  ]);

  await signAgain();
  await clock.run(minute);
  expect(versions()).toEqual(['2', '2']);
  expect(await problems()).toEqual([undefined, undefined]);
  expect(web[0].service().started).toEqual(['1', '2']);
});

test('signing again keeps the order of specs, and reaches a node that missed it', async () => {
  const { world, clock, web, ops, deploy, expire, versions, signAgain } = await startCluster(ada);
  await deploy('trial', { to: { zone: 'a' } });
  await expire();
  world.network.drops = ({ name }) => name === 'commit';

  await signAgain();
  await clock.run(minute);
  ops.crash();
  web[1].recreate(second);
  await clock.run(2 * minute);

  expect(versions()).toEqual(['trial', '1']);
  expect(web[0].service().started).toEqual(['1', 'trial']);
});

test('a renewal is not replaced by one that expires sooner', async () => {
  const { world, clock, web, client, deploy, expire, versions, signAgain } =
    await startCluster(ada);
  const { id } = await deploy('2');
  await signAgain();

  await world.finish(client.operator.renew('shop', id));
  await expire();
  web[1].recreate(second);
  await clock.run(minute);

  expect(versions()).toEqual(['2', '2']);
});

test('a renewal counts only for its own spec, and only while its own key is valid', async () => {
  const { ops, rogue, expire, backdated } = await startCluster();
  const atMs = ops.clockMs();
  await expire();
  const envelope = committed(backdated());
  const id = specIdOf(envelope.spec);
  const commitWith = (signer: TestOperator, renews: string) => {
    const text = signer.sign({ action: 'deploy', resource: 'shop', to: {}, renews, atMs });
    const [command = '', signature] = text.split('\n');
    return rogue.send('commit', { envelope: { ...envelope, renewal: { command, signature } } });
  };

  expect(await commitWith(ada, 'another')).toMatchObject(expired);
  expect(await commitWith(bob, id)).toMatchObject(expired);
  expect(await commitWith(new TestOperator('eve'), id)).toMatchObject(expired);
  expect(await commitWith(ada, id)).toEqual({ status: 'ok' });
});

test('an agent does not offer a spec for signing that it received after the expiry', async () => {
  const { world, web, rogue, expire, backdated } = await startCluster();
  await expire();
  await rogue.send('commit', { envelope: committed(backdated()) });

  const listed = new Client(web[0]).requests.expiring({ resource: 'shop' });

  await expect(world.finish(listed)).rejects.toThrow('has not accepted shop 9');
});

test('a first release waits for a file whose signer has expired', async () => {
  const { world, clock, web, begin, expire, signAgain, problems } = await startCluster(ada);
  await world.finish(begin('shop.conf', 'a'));
  await expire();
  await signAgain();

  web[1].recreate(second);
  await clock.run(2 * minute);
  expect((await problems())?.[1]).toContain('waiting for shop.conf: a must be signed again');

  await signAgain('shop.conf');
  await clock.run(minute);
  expect(web[1].service().started).toEqual(['a', '1']);
});

test.for(['shop.conf', 'shop/secrets'])(
  'a first release waits for %s if its signer was removed, until it is rolled out again',
  async (resource) => {
    const { world, clock, web, ops, problems } = await startCluster(bob, 60 * minute);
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
    world.trust = parseTrust({ operators: ada.line });

    web[1].recreate(second);
    await clock.run(2 * minute);
    expect((await problems())?.[1]).toMatch(
      new RegExp(`waiting for ${resource}: it must be rolled out again.*not in the operators file`),
    );
    expect(web[1].service().started).toEqual([]);

    expect((await rollOut(ada, 'b')).end).toMatchObject({ result: 'succeeded' });
    await clock.run(minute);
    expect(web[1].service().started).toContain('1');
  },
);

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

test('a spec that was admitted and abandoned cannot be committed after the expiry', async () => {
  const { ops, rogue, expire, backdated } = await startCluster();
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

test('a rollout whose signer expires fails, and its nodes return to the stored spec', async () => {
  const { clock, web, deploy, versions } = await startCluster(ada, 3 * second);

  const { end } = await deploy('2');
  await clock.run(minute);

  expect(end?.result).not.toBe('succeeded');
  expect(web.flatMap((each) => each.service().started)).toContain('2');
  expect(versions()).toEqual(['1', '1']);
});

test('a spec whose signer expires just before the commit leaves nothing to sign', async () => {
  const { world, clock, web, ops, begin, versions, problems } = await startCluster();
  const line = ada.line.replace(' ', ` valid-before="${sshTime(web[0].clockMs() + 2 * second)}",`);
  const progress = begin('shop', '2');
  await world.until(() => versions().every((version) => version === '2'));
  world.trust = parseTrust({ operators: line });

  expect((await world.finish(progress)).end?.reason).toMatch(/commit was rejected.*expired/);
  await clock.run(minute);

  expect(versions()).toEqual(['1', '1']);
  expect(await problems()).toEqual([undefined, undefined]);
  for (const machine of [web[0], ops]) {
    const listed = new Client(machine).requests.expiring({ resource: 'shop' });
    expect(await world.finish(listed)).toMatchObject([{ version: '1' }]);
  }
});

test('an agent that is not a target knows that it has missed an expired spec', async () => {
  const { world, clock, web, ops, expire, versions } = await startCluster();
  ops.crash(4 * minute);
  await clock.run(minute);
  const client = Object.assign(new Client(web[0]), { signer: bob });
  await world.finish(client.follow(client.update('shop', '2', { to: { role: 'web' } })));
  await expire();
  await clock.run(minute);
  expect(versions()).toEqual(['2', '2']);

  const { requests } = new Client(ops);
  const { resources } = await world.finish(requests.status({}));
  expect(resources[0]?.nodes.map(({ isCurrent }) => isCurrent)).toEqual([true, true]);
  await expect(world.finish(requests.expiring({ resource: 'shop' }))).rejects.toThrow(
    'connect to a node that has it',
  );
});

test('a node reconciles with a spec that it stored before the expiry', async () => {
  const { clock, web, expire, versions } = await startCluster(ada);
  web[1].recreate(second);
  web[1].service().refusals.deploy = 'the disk is full';
  await expire();
  expect(versions()).toEqual(['1', undefined]);

  web[1].service().refusals.deploy = undefined;
  await clock.run(minute);

  expect(versions()).toEqual(['1', '1']);
});

test('an operator can roll back to a version whose signer has expired', async () => {
  const { clock, web, client, deploy, rollback, expire, versions } = await startCluster(ada);
  await deploy('2');
  await expire();
  client.signer = bob;

  expect((await rollback()).end?.result).toBe('succeeded');
  web[1].recreate(second);
  await clock.run(minute);

  expect(versions()).toEqual(['1', '1']);
});

test('a member cannot pass off a backdated spec as the original of a kept version', async () => {
  const { world, web, client, expire, backdated } = await startCluster();
  const forged = readSpec(backdated().envelope) ?? expect.unreachable();
  await world.finish(web[0].engine().parts.store.originals.add(forged));
  const { resource, version, to, content = {} } = forged;
  const change = { type: 'update', resource, version, content, to, isKept: true } as const;
  const turn = () => world.finish(client.requests.turn({ change, by: 'ada' }));
  expect(await turn()).toHaveProperty('draft.evidence.original.command');

  await expire();

  expect(await turn()).not.toHaveProperty('draft.evidence.original.command');
});
