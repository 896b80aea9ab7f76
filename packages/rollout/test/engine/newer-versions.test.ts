// @module-tag ci

import { expect, test } from 'vitest';
import { engineMessages } from '../../src/protocol/messages.js';
import { minute } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { committed, Rogue, seal } from './world/rogue.js';
import { ada } from './world/trust.js';

const plan = { canary: 1, batch: '1', maxFailures: 0 };

const additions = [
  ['plan.soakMs', { plan: { ...plan, soakMs: 5 } }],
  ['plan.maxFailures', { plan: { ...plan, maxFailures: 'half' } }],
  ['window', { window: 'night' }],
] as const;

test.for(additions)(
  'a spec with an unknown %s is kept, but not acted on',
  async ([path, fields]) => {
    const { world, clock, web, ops, client, versions } = await runningCluster(2);
    world.isContentEverywhere = true;
    const before = versions();
    const sealed = seal(
      { version: '9', to: { role: 'web' }, atMs: Math.floor(ops.clockMs()), ...(fields as object) },
      (all) => ada.sign(all),
    );
    const rogue = new Rogue(web[0]);
    const lacks = (node: string) =>
      expect.stringMatching(`^${node} runs tserf .* support '${path}'`);

    await rogue.lease(sealed);
    expect(await rogue.admit(sealed)).toMatchObject({
      code: 'unsupported',
      message: lacks('web-1'),
    });
    await rogue.release();
    expect(await rogue.send('commit', { envelope: committed(sealed) })).toEqual({ status: 'ok' });
    await clock.run(minute);
    web[1].crash(1_000);
    await clock.run(minute);

    expect(versions()).toEqual(before);
    const { resources } = await world.finish(client.requests.status({}));
    expect(resources[0]?.nodes).toMatchObject([
      { desired: '9', isCurrent: false, problem: lacks('web-1') },
      { desired: '9', isCurrent: false, problem: lacks('web-2') },
    ]);
  },
);

test('a spec with an unknown action is stored and forwarded, but never acted on', async () => {
  const { world, clock, web, ops, client, deploy, versions } = await runningCluster(2);
  world.isContentEverywhere = true;
  const sealed = seal({ type: 'pin', version: '9', atMs: Math.floor(ops.clockMs()) });
  const rogue = new Rogue(web[0]);
  const lacks = expect.stringMatching(/runs tserf .* support the action 'pin'/);

  await rogue.lease(sealed);
  expect(await rogue.admit(sealed)).toMatchObject({ code: 'unsupported', message: lacks });
  await rogue.release();
  expect(await rogue.send('commit', { envelope: committed(sealed) })).toEqual({ status: 'ok' });
  await clock.run(minute);
  web[1].recreate(1_000);
  await clock.run(minute);

  expect(web[1].engine().parts.store.all.map(({ id }) => id)).toContain(sealed.id);
  // The action might forbid the version that is otherwise desired.
  expect(versions()).toEqual(['1', undefined]);
  const { resources } = await world.finish(client.requests.status({}));
  expect(resources[0]?.nodes).toMatchObject([
    { isCurrent: false, problem: lacks },
    { isCurrent: false, problem: lacks },
  ]);
  expect((await deploy('2')).end?.result).toBe('succeeded');
});

test('a coordinator starts nothing for a plan that it does not understand', async () => {
  const { deploy, versions } = await runningCluster(2);
  const before = versions();

  await expect(deploy('2', { plan: { soakMs: 5 } as object })).rejects.toThrow("'plan.soakMs'");
  expect(versions()).toEqual(before);
});

test('a history entry with a new result or action spoils no message', () => {
  const entry = {
    id: 'a',
    resource: 'shop',
    action: 'update',
    version: '1',
    by: 'ada',
    coordinator: 'ops',
    beganMs: 1,
    endedMs: 2,
    result: 'succeeded',
    nodes: { count: 0, names: [] },
  };
  const newer = { ...entry, action: 'pin', result: 'superseded' };
  const read = { ...entry, action: 'unknown', result: 'unknown' };
  const abort = { resource: 'shop', rollout: 'a', proof: '', entry: newer };

  expect(engineMessages.historyEntries.output.parse([newer, entry])).toEqual([read, entry]);
  expect(engineMessages.abort.input.parse(abort).entry).toEqual(read);
});
