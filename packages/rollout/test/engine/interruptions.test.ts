// @module-tag ci
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { NodeServices } from '../../../agent/src/health/node-services.js';
import { fingerprintOf } from '../../src/coordinator/intent.js';
import { ChangeJournal } from '../../src/switching/journal.js';
import { minute, second } from './world/clock.js';
import { runningCluster, statesOf } from './world/cluster.js';

describe('a target whose plugin stops while its agent keeps the lease', () => {
  test.for([
    ['preparing', 'unreachable'],
    ['applying', 'failed'],
  ] as const)('while it is %s does not block the rollout forever', async ([state, end]) => {
    const { world, web, begin, latest } = await runningCluster(3);
    const rollout = begin('shop', '2');
    await world.until(() =>
      state === 'applying' ? !web[0].service().isServing : latest()?.nodes[0]?.state === 'queued',
    );

    world.network.drops = ({ name, to }) => to === web[0] && ['step', 'poll'].includes(name);

    expect(statesOf(await world.finish(rollout, 3 * minute))['web-1']).toBe(end);
  });

  test('is not relied on to serve', async () => {
    const { world, web, client, latest } = await runningCluster(2);
    const plan = { pauseMs: 5 * minute };
    const rollout = await world.finish(client.update('shop', '2', { plan }));
    await world.until(() => latest()?.pausedUntilMs);

    vi.spyOn(web[0].agent?.services.node as NodeServices, 'probe').mockResolvedValue(undefined);
    await world.finish(client.operator.control('promote', 'shop', rollout));

    expect((await world.finish(client.follow(rollout))).end?.code).toBe('node-failed');
    expect(web[1].service().started).toEqual(['1']);
  });
});

test('a target does not apply if a reload has moved the resource to a service that is not leased', async () => {
  const { world, web, ops, begin, versions } = await runningCluster(3);
  const rollout = begin('shop.conf', 'a');
  await world.until(() => versions('shop.conf')[0] === 'a');

  Object.assign(web[2].engine('files').parts.host.resource('shop.conf') ?? expect.unreachable(), {
    service: 'blog',
  });
  const { coordinator } = ops.engine('files').parts;
  await world.until(() => coordinator.rollouts[0]?.nodes[2]?.state === 'rejected');
  // Otherwise the node would catch up by itself after the commit.
  web[2].refusal = 'not yet';

  expect((await world.finish(rollout)).nodes[2]).toMatchObject({
    state: 'rejected',
    reason: 'shop.conf now belongs to the service blog: repeat the command',
  });
  expect(web[2].service().installed.files).toBeUndefined();
});

test.for(['activate', 'start'] as const)(
  'an agent that stops while it records the phase %s runs it only after its restart',
  async (phase) => {
    const { world, web, begin, versions } = await runningCluster(2);
    const resource = web[0].engine().parts.host.resource('shop') ?? expect.unreachable();
    const run = vi.spyOn(resource, phase);
    const enter = vi.spyOn(ChangeJournal.prototype, 'enter');
    onTestFinished(() => enter.mockRestore());
    const rollout = begin('shop', '2');
    await world.until(() => enter.mock.lastCall?.[0].phase === phase);

    web[0].shutDown(second);
    await world.finish(rollout);
    await world.until(() => versions()[0] === '2');

    expect(run).not.toHaveBeenCalled();
    expect(web[0].service().started).toEqual(['1', '2']);
  },
);

test('a step finishes even if its outcome cannot be audited', async () => {
  const { web, deploy, versions } = await runningCluster(2);
  vi.spyOn(web[0].disk.audit, 'push').mockImplementation((entry) => {
    if (entry.result !== 'accepted') throw new Error('input/output error');
    return 0;
  });

  expect((await deploy('bad')).end?.code).toBe('node-failed');
  expect((await deploy('2')).end?.result).toBe('succeeded');
  expect(versions()).toEqual(['2', '2']);
});

test('an unlock that arrives after the commit reports that', async () => {
  const { world, ops, client } = await runningCluster(2);
  world.network.drops = ({ name }) => name === 'commit';
  const rollout = await world.finish(client.update('shop', '2'));
  await world.until(() => ops.engine().parts.store.newest('shop')?.version === '2');

  const { refusal } = await world.finish(client.operator.control('unlock', 'shop', rollout));

  expect(refusal).toBe('ops says: the rollout has already succeeded');
});

test('a hotfix for a service that flaps everywhere is not rolled back', async () => {
  const { clock, web, deploy, versions } = await runningCluster(2);
  for (let count = 0; count < 9; count += 1) {
    for (const machine of web) machine.service().sicken(count % 2 ? undefined : 'until restarted');
    await clock.run(11 * second);
  }

  expect((await deploy('2')).end?.result).toBe('succeeded');
  expect(versions()).toEqual(['2', '2']);
});

test('a canary that dies during the pause fails the rollout', async () => {
  const { world, web, client, latest } = await runningCluster(3);
  const plan = { batch: '100%', pauseMs: 5 * minute };
  const rollout = await world.finish(client.update('shop', '2', { plan }));
  await world.until(() => latest()?.pausedUntilMs);
  web[0].crash();

  expect((await world.finish(client.follow(rollout), minute)).end?.code).toBe('node-failed');
});

describe('a command does not attach', () => {
  test('to a rollout that a member has fabricated', async () => {
    const { world, web, ops, client, latest } = await runningCluster(2);
    const change = { type: 'update', resource: 'shop', version: '2', content: {}, to: {} } as const;
    const { id, ...earlier } = latest() as NonNullable<ReturnType<typeof latest>>;
    const holder = {
      id,
      coordinator: 'web-2',
      description: 'a forgery',
      fingerprint: fingerprintOf(ops.engine().parts.host, change),
      sinceMs: 0,
      isPreemptible: false,
    };
    const scope = { keys: ['service:shop'], services: [] };
    const leases = web[1].agent?.leases.queries;
    await leases?.acquire({ ...scope, holder, token: leases.survey(scope).offer });
    const forged = { ...earlier, id, version: '2', end: undefined };
    vi.spyOn(web[1].engine().messages, 'progress').mockReturnValue(forged);

    const turn = await world.finish(client.requests.turn({ change, by: 'ada' }));

    expect(turn.status).toBe('waiting');
  });

  test('to a finished rollout that has left a lease behind', async () => {
    const { world, clock, client } = await runningCluster(2);
    world.network.drops = ({ name }) => name === 'release';
    const first = await world.finish(client.update('shop', '2'));
    await clock.run(second);
    await world.finish(client.operator.control('cancel', 'shop', first));
    await world.finish(client.follow(first));
    world.network.drops = () => false;

    expect((await world.finish(client.update('shop', '2'))).isAttached).toBe(false);
  });
});

test('a rollout does not succeed if no member accepts its commit', async () => {
  const { world, web, ops, begin, versions } = await runningCluster(2);
  const progress = begin('shop', '2');
  await world.until(() => versions().every((version) => version === '2'));

  for (const node of [ops, ...web])
    vi.spyOn(node.engine().parts.verifier, 'rejection').mockResolvedValue({
      status: 'rejected',
      code: 'unauthorized',
      message: 'the key of ada is revoked',
    });

  expect((await world.finish(progress)).end).toMatchObject({
    result: 'interrupted',
    reason: 'the commit was rejected: the key of ada is revoked',
  });
});

test('a restarted coordinator does not rely on a target that has dropped the app', async () => {
  const { world, web, ops, begin } = await runningCluster(2, { migrateMs: 40 * second });
  const ended = begin('shop', '2');
  await world.until(() => world.database.runs.length === 2);

  ops.shutDown(3 * second);
  web[1].reconfigure([]);
  await world.finish(ended);

  expect(web[0].service().started).toEqual(['1']);
});
