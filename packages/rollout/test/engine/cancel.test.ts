// @module-tag ci
import { expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { runningCluster, statesOf } from './world/cluster.js';
import type { Machine } from './world/machine.js';

const appOf = (machine: Machine) =>
  machine.engine().parts.host.resource('shop') ?? expect.unreachable();

/** Starts a rollout that stays in one phase on the first node for minutes. */
async function stuckIn(phase: 'draining' | 'starting' | 'healthy so far', size = 2) {
  const cluster = await runningCluster(size);
  const { world, web, client, latest } = cluster;
  const app = appOf(web[0]);
  if (phase === 'draining') Object.assign(app, { drainMs: 3 * minute });
  else if (phase === 'starting') web[0].service().hangsOn = '2';
  else Object.assign(app.health ?? {}, { healthyForMs: 3 * minute });
  const rollout = await world.finish(client.update('shop', '2'));
  await world.until(() => latest()?.nodes[0]?.phase?.startsWith(phase));
  return {
    ...cluster,
    rollout,
    send: (verb: 'cancel' | 'unlock') =>
      world.finish(client.operator.control(verb, 'shop', rollout)),
    end: () => world.finish(client.follow(rollout), 15 * second),
  };
}

test.for([
  ['draining', 2, 'waiting', ['1']],
  ['starting', 2, 'undone', ['1', '2', '1']],
  ['healthy so far', 2, 'undone', ['1', '2', '1']],
  ['healthy so far', 1, 'undone', ['1', '2', '1']],
] as const)(
  'cancel ends the phase "%s" on one of %i nodes',
  async ([phase, size, state, started]) => {
    const { web, send, end } = await stuckIn(phase, size);

    await send('cancel');
    const progress = await end();

    expect([progress.end?.result, progress.nodes[0]?.state]).toEqual(['canceled', state]);
    expect(web[0].service()).toMatchObject({ started, isServing: true });
  },
);

test('a canceled node goes back even if its agent restarts meanwhile', async () => {
  const { world, web, send, end, latest, versions } = await stuckIn('healthy so far');
  await send('cancel');
  await world.until(() => latest()?.nodes[0]?.phase === 'rolling back: draining');
  world.network.drops = ({ name }) => name === 'halt';

  web[0].crash(50);

  expect((await end()).nodes[0]?.state).toBe('undone');
  expect(versions()).toEqual(['1', '1']);
});

test('cancel reports a node that could not go back', async () => {
  const { web, send, end } = await stuckIn('starting');
  web[0].service().sicken('lasting');

  await send('cancel');

  expect((await end()).nodes[0]?.state).toBe('undo-failed');
});

test('cancel does not restart the last serving node until another one serves', async () => {
  const { world, clock, web, send, versions } = await stuckIn('healthy so far');
  web[1].service().sicken('lasting');
  await clock.run(15 * second);

  await send('cancel');
  await clock.run(15 * second);
  expect(versions()[0]).toBe('2');

  web[1].service().sicken(undefined);
  await world.until(() => versions()[0] === '1', 40 * second);
});

test('a failure on another node ends the health wait', async () => {
  const { world, web, begin } = await runningCluster(3);
  Object.assign(appOf(web[0]).health ?? {}, { healthyForMs: 3 * minute });
  const rollout = begin('shop', '2', { plan: { canary: 0, batch: '2' } });
  await world.until(() => web[1].service().started.includes('2'));

  web[1].service().sicken('until restarted');

  expect(statesOf(await world.finish(rollout, minute))['web-1']).toBe('undone');
});

test('unlock kills a hung hook', async () => {
  const { world, send, versions } = await stuckIn('starting');

  await send('unlock');

  await world.until(() => versions()[0] === '1', 5 * second);
});

test('a hotfix does not wait for the hung hook of a rollout whose coordinator is gone', async () => {
  const { world, clock, ops, begin, versions } = await stuckIn('starting');
  ops.recreate(second);
  await clock.run(40 * second);

  await world.finish(begin('shop', '3'), minute);

  expect(versions()).toEqual(['3', '3']);
});

test('a member cannot halt a step without the rollout key', async () => {
  const { clock, web, rollout, versions } = await stuckIn('starting');
  const grant = { fencingToken: 'token', proof: 'a'.repeat(86) };
  const forged = { resource: 'shop', rollout: rollout.rollout, type: 'halt', ...grant } as const;

  const reply = await web[0].engine().messages.halt(forged, { from: 'web-2' });
  await clock.run(10 * second);

  expect(reply).toMatchObject({ code: 'bad-proof' });
  expect(versions()[0]).toBe('2');
});
