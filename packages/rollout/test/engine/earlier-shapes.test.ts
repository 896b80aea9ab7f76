// @module-tag ci
import { describe, expect, test } from 'vitest';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { committed, Rogue, seal } from './world/rogue.js';

async function cluster() {
  const running = await runningCluster(2);
  const { world, clock, ops } = running;
  world.isContentEverywhere = true;
  const sealWithFlags = (fields: object) =>
    seal({ type: undefined, atMs: Math.floor(ops.clockMs()), ...fields });
  return {
    ...running,
    sealWithFlags,
    async commit(fields: object) {
      const envelope = committed(sealWithFlags(fields));
      const reply = await new Rogue(running.web[0]).send('commit', { envelope });
      await clock.run(3 * minute);
      return reply;
    },
    stopped: () => running.web.map((each) => each.service().isStopped),
  };
}

const stop = { version: 'stop', content: undefined, isStop: true };

describe('a spec with flags', () => {
  test('reaches a new node, and is what a later version rolls back to', async () => {
    const { world, clock, web, client, commit, deploy, versions } = await cluster();
    await commit({ version: '2', isKept: false, to: { role: 'web' } });

    web[1].recreate(second);
    await clock.run(minute);
    expect(versions()).toEqual(['2', '2']);

    await deploy('3');
    await world.finish(client.follow(client.rollback('shop')));
    expect(versions()).toEqual(['2', '2']);
  });

  test('keeps a resource stopped, until a later update with flags ends the stop', async () => {
    const { commit, deploy, stopped, versions } = await cluster();

    await commit(stop);
    await expect(deploy('2')).rejects.toThrow('stopped');
    expect(stopped()).toEqual([true, true]);

    await commit({ version: '3' });
    expect([stopped(), versions()]).toEqual([
      [false, false],
      ['3', '3'],
    ]);
  });

  test('is not acted on if it is a dry run, or requires an unknown field', async () => {
    const { commit, versions } = await cluster();

    expect(await commit({ version: '2', isDryRun: true })).toMatchObject({ code: 'malformed' });
    expect(await commit({ version: '3', window: 'night' })).toEqual({ status: 'ok' });

    expect(versions()).toEqual(['1', '1']);
  });
});

describe.for([
  ['flags', () => ({ phase: 'start', times: 1, isRollingBack: false })],
  [
    'attempts',
    (id: string) => ({
      mode: 'in-place',
      phase: 'start',
      attempts: 1,
      course: { direction: 'forward', reason: 'rollout', rollout: { resource: 'shop', id } },
    }),
  ],
] as const)('a change in a journal with %s', ([shape, changeOf]) => {
  test('ends as interrupted, and the desired version serves again', async () => {
    const { clock, web, sealWithFlags, versions } = await cluster();
    const { id, envelope } = sealWithFlags({ version: '2' });
    const files = web[0].disk.state.deploy;
    const file = JSON.parse(files.get('journals/shop.json') ?? '');
    const attempt = { specId: id, step: 'apply', failures: 0 };
    const pending = { ...changeOf(id), spec: envelope };
    const change = shape === 'flags' ? { pending: { ...pending, attempt } } : { pending, attempt };

    web[0].crash(second);
    files.set('journals/shop.json', JSON.stringify({ ...file, data: { ...file.data, ...change } }));
    await clock.run(3 * minute);

    expect(versions()).toEqual(['1', '1']);
    expect(web[0].service().isServing).toBe(true);
    expect(JSON.parse(files.get('journals/shop.json') ?? '').data.pending).toBeUndefined();
  });
});
