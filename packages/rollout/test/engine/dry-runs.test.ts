// @module-tag ci
import { TestOperator } from '@tserf/agent/testing';
import { expect, test } from 'vitest';
import type { DryRun } from '../../src/protocol/dry-run.js';
import type { Plan } from '../../src/protocol/plan.js';
import { RolloutKey } from '../../src/protocol/rollout-key.js';
import { minute, second } from './world/clock.js';
import { runningCluster, setWaits } from './world/cluster.js';
import type { Machine } from './world/machine.js';
import { committed, Rogue, type Sealed, seal } from './world/rogue.js';

/** Returns each target's result, keyed by name. */
function resultsOf({ groups }: DryRun): Record<string, string> {
  return Object.fromEntries(
    groups.flatMap(({ nodes, result }) => nodes.names.map((name) => [name, result])),
  );
}

function isChanging({ agent }: Machine): boolean {
  const executor = agent?.engines.get('deploy')?.parts.executors.find('shop');
  return executor?.isChanging ?? false;
}

test('a dry run shows what each target would do, and changes nothing', async () => {
  const { world, clock, client, web, deploy, versions } = await runningCluster(4);
  await deploy('2', { to: { name: 'web-1' } });
  web[1].refusal = 'not on Fridays';
  await clock.run(minute);
  const specs = () => world.machines.map((machine) => machine.engine().specs);
  const before = specs();
  const leases = world.network.traffic.get('acquire')?.count;

  const dryRun = await world.finish(client.dryRun('shop', '2', { plan: { maxFailures: 1 } }));

  expect(dryRun.groups).toMatchObject([
    { result: 'rejected', reason: 'not on Fridays', nodes: { names: ['web-2'] } },
    { result: 'validated', changes: [{ diff: '-1' }], nodes: { names: ['web-3', 'web-4'] } },
    { result: 'unchanged', version: '2', nodes: { names: ['web-1'] } },
  ]);
  expect(dryRun.batches.map(({ nodes }) => nodes.names)).toEqual([['web-3'], ['web-4']]);
  await clock.run(minute);
  expect(versions()).toEqual(['2', '1', '1', '1']);
  expect(specs()).toEqual(before);
  expect(world.network.traffic.get('acquire')?.count).toBe(leases);
});

test('reports a failed validation and a target that stops responding', async () => {
  const { world, client } = await runningCluster(2);
  world.network.drops = ({ name, to }) => name === 'preview' && to.name === 'web-2';

  const dryRun = await world.finish(client.dryRun('shop', 'bad'));

  expect(resultsOf(dryRun)).toEqual({ 'web-1': 'failed', 'web-2': 'unreachable' });
  expect(dryRun.groups[0]?.reason).toBe('syntax error');
});

test.each<[string, Partial<Plan>, (machine: Machine) => void]>([
  ['a percentage', { canary: 2, batch: '50%' }, () => {}],
  ['a batch of all nodes', { canary: 0, batch: '100%' }, () => {}],
  ['downtime', { canary: 0, batch: '100%', allowDowntime: true }, () => {}],
  ['a node that is down', { batch: '3' }, (machine) => machine.crash()],
  ['a sick node', { batch: '2' }, (machine) => machine.service().sicken('until restarted')],
])('a dry run predicts the batches of a rollout with %s', async (_, plan, disturb) => {
  const { world, clock, client, web, begin } = await runningCluster(4);
  // Nodes that are only being watched would not count toward the batch.
  setWaits(web, { healthyForMs: second });
  disturb(web[2]);
  await clock.run(30 * second);
  const dryRun = await world.finish(client.dryRun('shop', '2', { plan }));
  const order = new Set<string>();
  let mostAtOnce = 0;

  let hasEnded = false;
  void begin('shop', '2', { plan }).finally(() => {
    hasEnded = true;
  });
  await world.until(() => {
    const changing = web.filter(isChanging);
    for (const { name } of changing) order.add(name);
    mostAtOnce = Math.max(mostAtOnce, changing.length);
    return hasEnded;
  });

  // A real rollout starts the next node as soon as there is room, so its batches overlap.
  const batches = dryRun.batches.map(({ nodes }) => nodes.names.toSorted());
  const changed = [...order];
  expect(batches.map(({ length }) => changed.splice(0, length).sort())).toEqual(batches);
  expect(changed).toEqual([]);
  expect(Math.max(...batches.map(({ length }) => length))).toBe(mostAtOnce);
});

test('a dry run reports the last serving node and the rollout that is ahead', async () => {
  const { world, clock, client, web, begin } = await runningCluster(2);
  const first = begin('shop', '2');
  await clock.run(3 * second);
  expect((await world.finish(client.dryRun('shop', '3'))).behind).toContain('shop 2');
  await world.finish(first);

  web[1].crash();
  await clock.run(30 * second);

  const dryRun = await world.finish(client.dryRun('shop', '3'));
  expect(dryRun).toMatchObject({ lastServingNode: 'web-1', batches: [], laterCount: 1 });
});

async function startVictim() {
  const cluster = await runningCluster(1);
  const [victim] = cluster.web;
  cluster.world.isContentEverywhere = true;
  const rogue = new Rogue(victim);
  const fields = { version: '2', atMs: victim.clockMs() };
  const preview = ({ id, envelope, key }: Sealed, node = victim.name) =>
    rogue.send('preview', {
      envelope,
      proof: key.prove(id, { type: 'preview', node }),
      sources: [],
    });
  return { ...cluster, rogue, fields, preview, dry: seal({ ...fields, type: 'dry-run' }) };
}

test('the signature of a dry run can neither start a rollout nor be committed', async () => {
  const { world, clock, client, rogue, dry, versions } = await startVictim();
  const { envelope, key } = dry;

  const started = client.requests.start({ envelope, privateKey: key.privateKey });
  await expect(world.finish(started)).rejects.toMatchObject({ code: 'INVALID' });
  await rogue.lease(dry);
  expect(await rogue.admit(dry)).toMatchObject({ code: 'malformed' });
  expect(await rogue.send('commit', { envelope: committed(dry) })).toMatchObject({
    code: 'malformed',
  });

  await clock.run(minute);
  expect(versions()).toEqual(['1']);
});

test('a dry run’s signature is not valid evidence for a kept version or a rollback', async () => {
  const { rogue, fields, dry } = await startVictim();
  const admit = async (claim: object, evidence: object) => {
    const sealed = seal({ ...fields, ...claim });
    await rogue.lease(sealed);
    return rogue.admit({ ...sealed, envelope: { ...sealed.envelope, ...evidence } });
  };

  for (const [evidence, status] of [
    [dry.envelope.spec, 'rejected'],
    [seal(fields).envelope.spec, 'admitted'],
  ]) {
    expect(await admit({ isKept: true }, { original: evidence })).toMatchObject({ status });
    const back = { original: seal(fields).envelope.spec, undoes: evidence };
    expect(await admit({ type: 'rollback', inheritsTargets: true }, back)).toMatchObject({
      status,
    });
  }
});

const refusal = { preview: { result: 'rejected', changes: [] } };

test('only the holder of its key can read the result of a dry run', async () => {
  const { dry, preview } = await startVictim();

  expect(await preview(dry)).toMatchObject({ preview: { changes: [{ diff: '-1' }] } });

  expect(await preview({ ...dry, key: new RolloutKey() })).toMatchObject(refusal);
  // A proof that was issued for another target, which could replay it, is not accepted here.
  expect(await preview(dry, 'web-2')).toMatchObject(refusal);
});

test('a preview needs a fresh dry run that an operator has signed for this node', async () => {
  const { clock, fields, dry, preview } = await startVictim();
  const mallory = new TestOperator('mallory');
  const dryFields = { ...fields, type: 'dry-run' };

  expect(await preview(seal(dryFields, (all) => mallory.sign(all)))).toMatchObject(refusal);
  expect(await preview(seal({ ...dryFields, to: { role: 'db' } }))).toMatchObject(refusal);
  expect(await preview(seal(fields))).toMatchObject(refusal);
  await clock.run(20 * minute);
  expect(await preview(dry)).toMatchObject(refusal);
});
