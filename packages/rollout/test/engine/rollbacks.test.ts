// @module-tag ci
import { describe, expect, test } from 'vitest';
import { resultText } from '../../src/commands/progress-text.js';
import { collectHistory } from '../../src/history/collect-history.js';
import { Client } from './world/client.js';
import { minute } from './world/clock.js';
import { emptyCluster, runningCluster } from './world/cluster.js';

describe('rollback', () => {
  test.for([true, false])(
    'restores the previous version, even when repeated (signed: %s)',
    async (isSigned) => {
      const { deploy, rollback, versions } = await runningCluster(3, { isSigned });
      expect((await deploy('2')).end).toEqual({ result: 'succeeded', atMs: expect.any(Number) });
      await deploy('3');

      for (const _ of ['first', 'repeated']) {
        expect((await rollback('2')).end?.result).toBe('succeeded');
        expect(versions()).toEqual(['2', '2', '2']);
      }
    },
  );

  test.for([
    ['a new version', '3', {}, '2'],
    ['the same version again', '2', {}, '1'],
    ['other content under the same name', '2', { size: 1 }, '2'],
  ] as const)('after %s restores what ran before it', async ([, version, content, back]) => {
    const { world, client, deploy } = await runningCluster(1);
    await deploy('2');
    const change = { type: 'update', resource: 'shop', version, content, to: {} } as const;

    const turn = await world.finish(client.requests.turn({ change, by: 'ada' }));

    expect(turn).toMatchObject({
      draft: { subject: { before: [{ version: back, content: {} }] } },
    });
  });

  test.for([true, false])('goes to any kept version (signed: %s)', async (isSigned) => {
    const { deploy, rollback, versions } = await runningCluster(2, { isSigned });
    for (const version of ['2', 'bad', '3']) await deploy(version);

    await expect(rollback('bad')).rejects.toThrow('nor known to be kept');
    expect((await rollback('1')).end?.result).toBe('succeeded');

    expect(versions()).toEqual(['1', '1']);
  });

  test('to the desired version changes nothing, not even the way back', async () => {
    const { deploy, rollback, versions } = await runningCluster(2);
    await deploy('2');
    await deploy('bad');

    await expect(rollback('2')).rejects.toThrow('nothing to roll back: 2 is still the desired');
    expect(versions()).toEqual(['2', '2']);

    await rollback('1');
    expect(versions()).toEqual(['1', '1']);
  });

  test('of one node goes by its desired version, not by the one that it runs', async () => {
    const { clock, web, deploy, rollback, versions } = await runningCluster(3);
    await deploy('2', { to: { name: 'web-1' } });
    await expect(rollback('1', { name: 'web-2' })).rejects.toThrow('1 is still the desired');

    web[1].refusal = 'no compiler';
    await deploy('2', { plan: { maxFailures: 1 } });
    web[1].service().settings = 'bad';
    web[1].refusal = undefined;
    await clock.run(10 * minute);
    web[1].service().settings = 'initial';
    expect(versions()).toEqual(['2', '1', '2']);

    expect((await rollback('1', { name: 'web-2' })).end?.result).toBe('succeeded');
    await clock.run(60 * minute);
    expect(versions()).toEqual(['2', '1', '2']);
  });

  test('undoes the last spec, even if an earlier one came from a clock that is an hour ahead', async () => {
    const { world, client, deploy, rollback, versions } = await runningCluster(3, {
      isSigned: false,
    });
    client.clockErrorMs = 60 * minute;
    await world.finish(client.follow(client.update('shop', '2')));
    client.clockErrorMs = 0;
    await deploy('3', { to: { zone: 'b' } });
    expect(versions()).toEqual(['2', '3', '3']);

    await rollback();

    expect(versions()).toEqual(['2', '2', '2']);
  });
});

/** Starts three servers and runs these deploys, each written as `VERSION [KEY=PATTERN]`. */
async function clusterAfter(deploys: string) {
  const cluster = await emptyCluster(3);
  for (const line of deploys.split(', ')) {
    const [version = '', pattern] = line.split(' ');
    const { end } = await cluster.deploy(version, { to: selectorOf(pattern) });
    expect(end?.result).toBe('succeeded');
  }
  return cluster;
}

function selectorOf(pattern: string | undefined): Record<string, string> {
  return Object.fromEntries(pattern ? [pattern.split('=')] : []);
}

describe('after rollouts to different nodes, a rollback', () => {
  test.for([
    ['1, 2, 2 name=web-2', '1 1 1'],
    ['1, 2 name=web-2, 2', '1 1 1'],
    ['1, trial name=web-3', '1 1 1'],
    ['1, 2 zone=a, 2 zone=b', '1 1 1'],
    ['1 zone=b, 2 zone=b', ' 1 1'],
  ] as const)('finds the only previous version: %s', async ([deploys, expected]) => {
    const { rollback, versions } = await clusterAfter(deploys);

    await rollback();

    expect(versions().join(' ')).toBe(expected);
  });

  test.for([
    {
      deploys: '1, trial zone=b, 2',
      reason: 'different versions before 2',
      choices: { '1 -to name=web-1': '1 2 2', 'trial -to zone=b': '2 trial trial' },
    },
    {
      deploys: '1, 2',
      to: 'zone=a',
      reason: 'web-2, web-3 would keep 2',
      choices: { '1': '1 1 1' },
    },
    {
      deploys: 'live zone=b, 1 zone=a, 2 zone=a',
      version: '1',
      reason: '1 is neither the previous version of web-2, web-3',
      choices: { '1 -to zone=a': '1 live live' },
    },
    {
      deploys: '1, trial zone=a, 1',
      version: 'trial',
      reason: 'trial is neither the previous version of web-2, web-3',
      choices: { 'trial -to zone=a': 'trial 1 1' },
    },
  ])('is refused with commands that work: $reason', async (given) => {
    const { rollback } = await clusterAfter(given.deploys);

    const { refusal } = await rollback(given.version, selectorOf(given.to)).catch((error) => error);

    expect(refusal.reason).toContain(given.reason);
    const results: Record<string, string> = {};
    for (const { version, to } of refusal.choices) {
      const cluster = await clusterAfter(given.deploys);
      await cluster.rollback(version, to);
      const patterns = Object.entries(to).map((pair) => pair.join('='));
      results[[version, ...patterns].join(' -to ')] = cluster.versions().join(' ');
    }
    expect(results).toEqual(given.choices);
  });

  test('is refused with commands that also work one after the other', async () => {
    const { rollback, versions } = await clusterAfter('1 zone=a, 1 zone=b, 2, trial name=web-1');

    const { refusal } = await rollback('0').catch((error) => error);
    for (const { version, to } of refusal.choices.toReversed()) await rollback(version, to);

    expect(versions()).toEqual(['2', '1', '1']);
  });

  test('of every node with -to leaves a warning about new nodes, until the next deploy', async () => {
    const { world, client, deploy, rollback } = await clusterAfter('1, 2');
    const warning = async () =>
      (await world.finish(client.requests.status({}))).resources[0]?.nodes[0]?.warning;

    await rollback('1', { role: 'web' });
    expect(await warning()).toContain('new nodes may get 2');

    await deploy('1', { to: {} });
    expect(await warning()).toBeUndefined();
  });

  test('counts a node that is down', async () => {
    const { web, clock, rollback } = await clusterAfter('1, trial name=web-3, 2');
    web[2].crash();
    await clock.run(minute);

    await expect(rollback()).rejects.toThrow('different versions');
  });

  test('of a trial leaves the way back from the release open', async () => {
    const { rollback, versions } = await clusterAfter('1, 2, trial zone=a');
    await rollback('2');

    await expect(rollback()).rejects.toThrow('already a rollback');
    await rollback('1');

    expect(versions()).toEqual(['1', '1', '1']);
  });
});

test('a spec for all nodes supersedes the older ones, even on a node that was down', async () => {
  const { world, web, clock, deploy } = await clusterAfter('1, trial name=web-3');
  web[2].crash();
  await clock.run(minute);
  await deploy('2', { to: {} });
  await deploy('3', { to: {} });

  web[2].start();
  await clock.run(2 * minute);

  for (const machine of world.machines)
    expect(machine.engine().parts.store.all).toMatchObject([
      { version: '3', before: [{ version: '2' }] },
    ]);
});

describe('a rollback that is under way', () => {
  async function underWay() {
    const cluster = await clusterAfter('1, 2');
    const { world, web, client, versions } = cluster;
    const rollout = await world.finish(client.rollback('shop', '1'));
    await world.until(() => versions()[0] === '1');
    const results = async () => {
      const { entries } = await world.finish(collectHistory(web[1].engine().parts.host, 0));
      return entries.flatMap(({ action, result }) => (action === 'rollback' ? result : []));
    };
    return { ...cluster, rollout, results };
  }

  test('stops when a node disappears during its step', async () => {
    const { world, web, client, rollout, versions } = await underWay();
    web[0].crash();

    const progress = await world.finish(client.follow(rollout));

    expect(progress.end).toMatchObject({ result: 'failed', code: 'node-failed' });
    expect(versions().slice(1)).toEqual(['2', '2']);
  });

  test('stops when a node disappears after its step', async () => {
    const { world, web, client, deploy } = await runningCluster(4);
    await deploy('2');
    const rollout = await world.finish(client.rollback('shop', '1'));
    await world.until(() => web[2].service().started.at(-1) === '1');
    web[0].crash();

    const { end } = await world.finish(client.follow(rollout));

    expect(end).toMatchObject({ result: 'failed', code: 'node-failed' });
    expect(end?.reason).toContain('web-1: disappeared after its switch');
  });

  test.for(['cancel', 'unlock'] as const)('says what the nodes will run after %s', async (verb) => {
    const { world, clock, client, rollout, versions, results } = await underWay();

    await world.finish(client.operator.control(verb, 'shop', rollout));

    expect(resultText(await world.finish(client.follow(rollout)))).toContain('keep or return to 2');
    await clock.run(minute);
    expect(versions()).toEqual(['2', '2', '2']);
    expect(await results()).toHaveLength(1);
  });

  test('is in the history once if its coordinator dies, even if that comes back', async () => {
    const { ops, clock, results } = await underWay();

    ops.crash();
    await clock.run(2 * minute);
    expect(await results()).toEqual(['interrupted']);

    ops.start();
    await clock.run(minute);
    expect(await results()).toEqual(['interrupted']);
  });

  test('is in the history if it is repeated right after its coordinator has died', async () => {
    const { world, web, ops, results } = await underWay();
    ops.crash();
    const other = new Client(web[1]);

    await world.finish(other.follow(other.rollback('shop', '1')));

    expect(await results()).toEqual(['interrupted', 'succeeded']);
  });
});
