// @module-tag ci
import { expect, test } from 'vitest';
import { remember } from '../../src/protocol/precedence.js';
import { readSpec } from '../../src/protocol/read-spec.js';
import type { Spec, SpecFields } from '../../src/protocol/spec.js';
import { Client } from './world/client.js';
import { minute } from './world/clock.js';
import { runningCluster } from './world/cluster.js';
import { seal } from './world/rogue.js';

const day = 24 * 60 * minute;

/** Deploys versions 2 and 3 while all clocks are a day ahead, and then corrects them. */
async function postdatedCluster() {
  const cluster = await runningCluster(2);
  const { world, client, ops } = cluster;
  const setClocks = (errorMs: number) => {
    for (const each of [...world.machines, client]) each.clockErrorMs = errorMs;
  };
  const deploy = (version: string) => world.finish(client.follow(client.update('shop', version)));
  const postdated: Spec['envelope'][] = [];
  setClocks(day);
  for (const version of ['2', '3']) postdated.push((await deploy(version)).spec.envelope);
  setClocks(0);
  return { ...cluster, deploy, setClocks, postdated, store: ops.engine().parts.store };
}

test('a spec from a clock that was a day ahead blocks no command', async () => {
  const { restart, rollback, deploy, versions } = await postdatedCluster();

  expect((await restart()).end?.result).toBe('succeeded');
  await rollback('2');
  expect(versions()).toEqual(['2', '2']);
  await deploy('4');
  expect(versions()).toEqual(['4', '4']);
});

test('a postdated spec can be forgotten', async () => {
  const { world, client, store } = await postdatedCluster();

  await world.finish(client.operator.forget('shop'));

  expect(store.all.map(({ type }) => type)).toEqual(['forget']);
});

test('postdated specs do not come back when their time has come', async () => {
  const { world, deploy, setClocks, postdated, store } = await postdatedCluster();
  await deploy('4');
  await deploy('5');
  setClocks(2 * day);

  await world.finish(store.learn(postdated));

  expect(store.all).toMatchObject([{ version: '5' }]);
  expect((await deploy('6')).spec.overrides).toBeUndefined();
  expect(store.all).toMatchObject([{ version: '6' }]);
});

test('a deploy replaces a postdated spec that only one node has accepted', async () => {
  const { world, web, deploy, versions } = await runningCluster(2);
  const client = new Client(web[0]);
  for (const each of [client, web[0]]) each.clockErrorMs = day;
  await world.finish(client.follow(client.update('shop', '2', { to: { zone: 'a' } })));
  web[0].clockErrorMs = 0;
  expect(versions()).toEqual(['2', '1']);

  await deploy('3');

  expect(versions()).toEqual(['3', '3']);
});

const specOf = (fields: Partial<SpecFields> & { atMs: number }) =>
  readSpec(seal({ version: '1', ...fields }).envelope) as Spec;

test('an agent cannot make a spec outrank one that is signed later', () => {
  const withheld = specOf({ atMs: 1, overrides: [{ id: 'f'.repeat(40), atMs: day }] });
  const later = specOf({ atMs: 2 });

  expect(remember([later], withheld).at(-1)).toBe(later);
});

test('an agent cannot revive a postdated spec by leaving it out of the next draft', () => {
  const postdated = specOf({ atMs: day });
  const overriding = specOf({ atMs: 1, overrides: [{ id: postdated.id, atMs: day }] });
  const next = specOf({ atMs: 2 });

  expect([overriding, next, postdated].reduce(remember, []).at(-1)).toBe(next);
});
