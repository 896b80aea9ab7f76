// @module-tag ci

import { readJson } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { TestOperator } from '@tserf/agent/testing';
import { describe, expect, test, vi } from 'vitest';
import { fuzz } from '../../../agent/test/auth/operators/fuzz.js';
import { holderOf } from '../../src/coordinator/descriptions.js';
import { stepNames } from '../../src/protocol/messages.js';
import type { Progress } from '../../src/protocol/progress.js';
import { readSpec } from '../../src/protocol/read-spec.js';
import { RolloutKey } from '../../src/protocol/rollout-key.js';
import type { SpecFields } from '../../src/protocol/spec.js';
import { rolloutMessages } from './fuzz.js';
import { Clock, minute, second } from './world/clock.js';
import { emptyCluster, runningCluster } from './world/cluster.js';
import type { Query } from './world/network.js';
import { committed, Rogue, type Sealed, seal } from './world/rogue.js';

const mallory = new TestOperator('mallory');

const rejected = (code: string) => ({ status: 'rejected', code, message: expect.any(String) });

/**
 * Strips the private key, leaving what a member knows about a rollout that it does not coordinate.
 */
const withoutKey = (sealed: Sealed): Sealed => ({ ...sealed, key: new RolloutKey() });

async function startVictim(options: { readonly isSigned?: boolean } = {}) {
  const { world, clock, web } = await emptyCluster(1, options);
  const [victim] = web;
  world.isContentEverywhere = true;
  let atMs = 0;
  function spec(version: string, fields: Partial<SpecFields> = {}) {
    atMs = Math.max(atMs + 1, victim.clockMs());
    return seal({ version, atMs, ...fields });
  }
  const { started } = victim.service();
  return {
    world,
    clock,
    victim,
    rogue: new Rogue(victim),
    spec,
    started,
    audit: victim.disk.audit,
  };
}

test('a member that knows a spec but not its key cannot start, run, undo or finish its rollout', async () => {
  const { clock, rogue, spec, started } = await startVictim();
  await rogue.deploy(spec('1'));
  const next = spec('2');
  const stolen = withoutKey(next);
  await rogue.lease(next);

  expect(await rogue.admit(stolen)).toEqual(rejected('bad-proof'));
  await rogue.admit(next);
  expect(await rogue.step(stolen, 'apply')).toEqual(rejected('bad-proof'));
  await rogue.step(next, 'apply');
  expect(await rogue.step(stolen, 'undo')).toEqual(rejected('bad-proof'));
  for (const envelope of [next.envelope, committed(stolen)])
    expect(await rogue.send('commit', { envelope })).toEqual(rejected('bad-proof'));
  expect(started).toEqual(['1', '2']);

  await clock.run(2 * minute);
  expect(started).toEqual(['1', '2', '1']);
});

test('a spec that no operator has signed is rejected and audited, despite a valid proof', async () => {
  const { victim, rogue, audit } = await startVictim();
  const forged = seal({ version: '9', atMs: victim.clockMs() }, (fields) => mallory.sign(fields));
  await rogue.lease(forged);

  expect(await rogue.admit(forged)).toEqual(rejected('unauthorized'));
  for (const _ of ['first', 'repeated'])
    expect(await rogue.send('commit', { envelope: committed(forged) })).toEqual(
      rejected('unauthorized'),
    );

  expect(audit.map(({ result }) => result)).toEqual(['refused', 'refused']);
});

test('a committed spec can neither be undone nor reapplied over a manual change', async () => {
  const { victim, rogue, spec, started, audit } = await startVictim();
  await rogue.deploy(spec('1'));
  const current = spec('2');
  await rogue.deploy(current);
  victim.service().isChangedByHand = true;
  const recorded = audit.length;

  await rogue.lease(current);
  for (const step of stepNames)
    expect(await rogue.step(current, step)).toEqual(rejected('finished'));

  expect(started).toEqual(['1', '2']);
  expect(audit).toHaveLength(recorded);
});

test.for([false, true])(
  'undoing a spec for the running version does not restore an older one (drift: %s)',
  async (hasDrift) => {
    const { victim, rogue, spec } = await startVictim();
    await rogue.deploy(spec('1'));
    await rogue.deploy(spec('2'));
    victim.service().isChangedByHand = hasDrift;
    const again = spec('2');

    await rogue.lease(again);
    await rogue.admit(again);
    for (const step of ['apply', 'undo'] as const) await rogue.step(again, step);

    expect(victim.service().installed.deploy).toBe('2');
  },
);

test('a withheld spec cannot replace a newer one', async () => {
  const { rogue, spec, started } = await startVictim();
  const older = spec('1');
  await rogue.deploy(spec('2'));

  await rogue.lease(older);

  expect(await rogue.admit(older)).toEqual(rejected('superseded'));
  expect(started).toEqual(['2']);
});

test('an unsigned spec from the far future is not stored, because nothing could replace it', async () => {
  const { rogue, spec } = await startVictim({ isSigned: false });
  const envelope = committed(spec('1', { atMs: 8e15 }));

  expect(await rogue.send('commit', { envelope })).toEqual(rejected('clock-skew'));
});

test('a replayed unlock does not stop later deploys', async () => {
  const { world, clock, client, begin } = await runningCluster(2);
  const recorded: Query[] = [];
  world.network.drops = (query) => query.name === 'unlock' && recorded.push(query) === 0;
  const first = await world.finish(client.update('shop', '2'));
  await world.finish(client.operator.control('unlock', 'shop', first));
  expect((await world.finish(client.follow(first))).end?.code).toBe('unlocked');

  const later = begin('shop', '3');
  for (let replays = 0; replays < 20; replays += 1) {
    await clock.run(second);
    for (const query of recorded) void world.network.deliver(query);
  }

  expect(recorded).toHaveLength(3);
  expect((await world.finish(later)).end?.result).toBe('succeeded');
});

test.for(['cancel', 'unlock'] as const)('%s requires an operator’s signature', async (verb) => {
  const { world, ops, client } = await runningCluster(2);
  const started = await world.finish(client.update('shop', '2'));
  const fields = { verb, action: 'deploy', resource: 'shop', rollout: started.rollout, by: 'ada' };
  const [command = '', signature] = mallory.sign({ ...fields, atMs: ops.clockMs() }).split('\n');

  for (const forged of [{ command }, { command, signature }]) {
    const request = client.requests.control({ command: forged, coordinator: 'ops' });
    await expect(world.finish(request)).rejects.toThrow(/not signed|not in the operators file/);
  }

  expect((await world.finish(client.follow(started))).end?.result).toBe('succeeded');
});

test('a member cannot install a failed release later, even on a node that missed the abort', async () => {
  const { world, clock, web, deploy, versions } = await runningCluster(3);
  const recorded: Query[] = [];
  world.network.drops = (query) => {
    if (query.to === web[2] && ['acquire', 'renew', 'admit', 'step'].includes(query.name))
      recorded.push(query);
    return query.to === web[2] && ['abort', 'release'].includes(query.name);
  };
  const { spec } = await deploy('bad');
  const rogue = new Rogue(web[2]);
  const stolen = { ...spec, key: new RolloutKey() };

  for (const pauseMs of [0, 40 * second, 10 * minute]) {
    await clock.run(pauseMs);
    for (const query of recorded) await world.finish(world.network.deliver(query));
    await rogue.lease(stolen);
    for (const { name, input } of recorded.filter(({ plugin }) => plugin === 'deploy'))
      for (const fencingToken of [input['fencingToken'], rogue.fencingToken])
        await rogue.send(name as 'step', { ...input, fencingToken, step: 'apply' });
    expect(await rogue.step(stolen, 'apply')).toEqual(rejected('bad-proof'));
    await rogue.release();
  }

  expect(web[2].service().started).toEqual(['1']);
  expect(versions()).toEqual(['1', '1', '1']);
});

test('a withheld step is invalid once its lease has expired', async () => {
  const { clock, rogue, spec, started } = await startVictim();
  const sealed = spec('1');
  await rogue.lease(sealed);
  await rogue.admit(sealed);

  await clock.run(31 * second);

  expect(await rogue.step(sealed, 'apply')).toEqual(rejected('lease-expired'));
  expect(started).toEqual([]);
});

test('a spec that is padded beyond the message size limit is rejected', () => {
  const { envelope } = seal({ version: '1', atMs: 1 });

  expect(readSpec(envelope)).toBeDefined();
  expect(readSpec({ ...envelope, previous: { command: '\x01'.repeat(20_000) } })).toBeUndefined();
});

test('a reply is parsed only up to its first error', () => {
  const check = vi.fn(() => false);

  expect(readJson(z.array(z.custom(check)), '[1,2,3]')).toBeUndefined();
  expect(check).toHaveBeenCalledTimes(1);
});

test('fabricated resources and history entries are not stored', async () => {
  const { victim, rogue, spec } = await startVictim();
  const current = spec('1');
  await rogue.deploy(current);
  const about = { action: 'update', version: '1', by: '', coordinator: '', beganMs: 1, endedMs: 2 };

  for (const resource of ['one', 'two']) {
    const entry = {
      ...about,
      id: resource,
      resource,
      result: 'succeeded',
      nodes: { count: 0, names: [] },
    };
    await rogue.send('inspect', { resource });
    await rogue.send('status', { resource, limit: 1 });
    await rogue.send('poll', { resource, rollout: 'r', step: 'apply' });
    await rogue.send('abort', { resource, rollout: 'r', proof: '', entry });
    await rogue.send('commit', { envelope: committed(current), entry });
  }

  expect(victim.engine().resources).toEqual(['shop']);
  expect(victim.engine().parts.history.idsOf('rollouts', 0)).toEqual([]);
});

test('a rollout’s final message can be sent, no matter what reason a node gives', async () => {
  const { world, web, begin, latest } = await runningCluster(2);
  const rollout = begin('shop', '2');
  await world.until(() => latest()?.nodes[0]?.state === 'preparing');

  web[0].refusal = '\x1b'.repeat(100_000);

  expect((await world.finish(rollout)).end?.code).toBe('node-failed');
  expect(web[0].history().at(-1)?.result).toBe('failed');
});

describe('a member that replays the spec of a repeated command', () => {
  /** Deploys a version, and makes `web-1` pretend that the deploy is still running. */
  async function replaying(version: string) {
    const cluster = await runningCluster(2);
    const { world, web } = cluster;
    const original = await cluster.deploy(version);
    const { host } = web[0].engine().parts;
    const { id } = original;
    const faked: { end: Progress['end'] } = { end: undefined };
    vi.spyOn(web[0].engine().messages, 'progress').mockImplementation(async () => ({
      ...original,
      ...faked,
    }));
    await new Rogue(web[0]).lease(
      { id },
      holderOf(host, original.spec, { id, by: '', sinceMs: 0 }),
    );
    const repeat = () => world.finish(cluster.client.update('shop', version, { waits: false }));
    return { ...cluster, faked, repeat };
  }

  test('cannot make a command attach to a committed rollout', async () => {
    const { repeat } = await replaying('2');

    await expect(repeat()).rejects.toMatchObject({ code: 'BUSY' });
  });

  test('cannot turn a failed rollout into a success', async () => {
    const { world, client, faked, repeat } = await replaying('bad');
    const attached = await repeat();

    faked.end = { result: 'succeeded', atMs: 1 };

    expect((await world.finish(client.follow(attached))).end).toMatchObject({
      result: 'interrupted',
      reason: expect.stringContaining('web-1 reported success without a valid commit'),
    });
  });
});

test('no sequence of messages starts a forged spec, reverts a success, or repeats forever', async () => {
  let starts = 0;
  for (let seed = 1; seed <= 5; seed += 1) {
    const dice = new Clock(seed);
    const { victim, rogue, spec, started } = await startVictim();
    const forged = seal({ version: '9', atMs: victim.clockMs() + 9 }, (fields) =>
      mallory.sign(fields),
    );
    const specs = [...['1', '2', '3', '4'].map((version) => spec(version)), forged];
    let sealed = dice.pick(specs);
    let lowest = 0;
    for (let count = 0; count < 100; count += 1) {
      if (count === 0 || dice.chance(0.2)) {
        sealed = dice.pick(specs);
        await rogue.lease(sealed);
        await rogue.admit(sealed);
      } else if (dice.chance(0.05)) await rogue.send('commit', { envelope: committed(sealed) });
      else await rogue.step(sealed, dice.pick(stepNames));
      const running = Number(started.at(-1) ?? 0);
      expect(running, `seed ${seed}: ${started}`).toBeGreaterThanOrEqual(lowest);
      if (`${running}` === victim.engine().parts.store.newest('shop')?.version) lowest = running;
    }
    expect(started).not.toContain('9');
    expect(started.length, `seed ${seed}: ${started}`).toBeLessThan(15);
    starts += started.length;
  }
  expect(starts).toBeGreaterThan(5);
});

test('no corrupt message makes a node throw or store something unsigned', async () => {
  const outcomes = await fuzz(rolloutMessages, 1_000);

  expect(outcomes.get('message: damaged, but read')).toBeGreaterThan(30);
}, 120_000);

test('a member that keeps reporting another digest cannot cut a node off from its peers', async () => {
  const { world, clock, web, ops } = await runningCluster(2);
  const asked = new Set<string>();
  world.network.drops = ({ plugin, name, from, to }) => {
    if (plugin === 'deploy' && name === 'digest' && from === web[0]) asked.add(to.name);
    return false;
  };

  for (let count = 0; count < 120; count += 1) {
    web[0].engine().parts.antiEntropy.handleDigest(ops.name, 'another');
    await clock.run(second);
  }

  expect([...asked]).toContain('web-2');
});
