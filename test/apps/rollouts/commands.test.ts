// @module-tag nightly
// Tests operator commands against two web servers that accept only signed commands.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestKey } from '../../../packages/signing/test/keys.ts';
import { balancer, Fleet } from './fleet.ts';

const fleet = new Fleet();
const webs = ['web-1', 'web-2'];
const asStranger = `-identity=${TestKey.make(fleet.dir, 'stranger').path}`;

/**
 * Returns the rules for two pairs of files with the same base name. Each file's health check passes
 * while its directory contains a file named `up`.
 */
function namesakes(name: string): object[] {
  return ['a', 'b', 'c', 'd'].map((dir) => {
    mkdirSync(fleet.path(name, dir), { recursive: true });
    const up = fleet.path(name, dir, 'up');
    writeFileSync(up, '');
    return {
      path: `/${dir}/config.yml`,
      health: { command: `test -e ${up}`, every: '1s', failures: 2 },
      healthy_for: '1ms',
      ...(dir >= 'c' && { service: dir }),
    };
  });
}

beforeAll(async () => {
  const shop = { healthy_for: '1ms' };
  await fleet.startBalancer();
  await Promise.all(webs.map((name) => fleet.startWeb(name, { shop, files: namesakes(name) })));
  await fleet.meet(balancer, ...webs);
  await fleet.deploy(balancer, '1.0', '-to=role=web', '-canary=0', '-batch=2');
});

afterAll(() => fleet.tearDown());

/** Resolves when the canary has the release and the rollout is paused. */
async function pausedAt(version: string) {
  const finished = fleet.release(version, '-pause-after-canary');
  await fleet.until(async () => {
    const { result } = await fleet.run(balancer, 'deploy', 'status', 'shop');
    expect(result[0].nodes[0]).toMatchObject({ version, phase: null, coordinator: balancer });
  });
  return { finished };
}

test('a rollback after a failed deploy leaves the good release in place', async () => {
  await fleet.deploy(balancer, '1.1', '-to=role=web');
  fleet.setHook('web-2', 'test $DEPLOY_VERSION != 1.2');
  onTestFinished(() => fleet.setHook('web-2'));
  const failed = await fleet.release('1.2');
  expect(failed.result.nodes, fleet.report(failed)).toMatchObject([
    { name: 'web-1', state: 'undone' },
    { name: 'web-2', state: 'failed' },
  ]);

  for (const agent of [balancer, 'web-2']) {
    const { code, result } = await fleet.run(agent, 'deploy', 'rollback', 'shop', '1.1');

    expect(code).toBe(1);
    expect(result).toContain('nothing to roll back: 1.1 is still the desired version');
    expect(result).toContain('tserf deploy rollback shop 1.0');
  }
  expect(await fleet.answers(...webs)).toEqual(['1.1 hello', '1.1 hello']);
});

test('an operator promotes a paused deploy through any agent, and nobody else can', async () => {
  const [, before] = await fleet.answers(...webs);
  const { finished } = await pausedAt('2.0');

  for (const verb of ['promote', 'cancel', 'unlock'])
    expect(await fleet.run('web-2', 'deploy', verb, 'shop', asStranger)).toMatchObject({ code: 1 });
  expect(await fleet.answers(...webs)).toEqual(['2.0 hello', before]);

  // Retry, because the canary may finish slightly before the coordinator finds out and pauses the
  // rollout.
  const promoted = await fleet.until(async () => {
    const done = await fleet.run('web-2', 'deploy', 'promote', 'shop');
    expect(done.result).not.toEqual(expect.stringContaining('not waiting to be promoted'));
    return done;
  });

  const succeeded = { code: 0, result: { result: 'succeeded', version: '2.0' } };
  expect([promoted, await finished], fleet.report()).toMatchObject([succeeded, succeeded]);
  expect(await fleet.answers(...webs)).toEqual(['2.0 hello', '2.0 hello']);
});

test('canceling a paused deploy rolls its canary back', async () => {
  const before = await fleet.answers(...webs);
  const { finished } = await pausedAt('2.1');

  const canceled = await fleet.run('web-1', 'deploy', 'cancel', 'shop');

  const result = { result: 'canceled', reason: 'canceled by ada@example.com' };
  expect([canceled, await finished], fleet.report()).toMatchObject([
    { code: 0, result },
    { code: 1, result },
  ]);
  expect(await fleet.answers(...webs)).toEqual(before);
});

test('a paused deploy that nobody promotes is rolled back', async () => {
  const before = await fleet.answers(...webs);

  const done = await fleet.release('2.2', '-pause-after-canary', '-pause-timeout=1s');

  expect(done, fleet.report(done)).toMatchObject({ code: 1, result: { code: 'pause_expired' } });
  expect(await fleet.answers(...webs)).toEqual(before);
});

/** Starts two deploys at the same moment, each coordinated by one of the targets. */
function race(round: string, ...flags: readonly string[]) {
  const commands = webs.map((name) => {
    const version = `${round}-${name}`;
    return ['deploy', 'shop', version, fleet.writeRelease(version), '-to=role=web'];
  });
  return Promise.all(
    webs.map((name, index) => fleet.run(name, ...(commands[index] ?? []), ...flags)),
  );
}

test('of two simultaneous deploys, one waits for the other, and both succeed', async () => {
  const done = await race('queued');

  expect(done, fleet.report(done)).toMatchObject([{ code: 0 }, { code: 0 }]);
  const last = done.find(({ stderr }) => stderr.includes('Waiting for "deploy shop queued-'));
  const answer = `${last?.result.version} hello`;
  expect(await fleet.answers(...webs)).toEqual([answer, answer]);
});

async function raceWithoutWaiting(rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    const done = await race(`${round}-of-${rounds}`, '-no-queue');

    const [winner, loser] = done.toSorted((one, other) => one.code - other.code);
    expect(winner?.code, fleet.report(done)).toBe(0);
    expect(loser?.result, fleet.report(done)).toContain(`${winner?.result.version}" by ada`);
    const answer = `${winner?.result.version} hello`;
    expect(await fleet.answers(...webs)).toEqual([answer, answer]);
  }
}

test('of two simultaneous deploys that do not wait, exactly one succeeds', () =>
  raceWithoutWaiting(3));

test('exactly one succeeds in each of 25 races', () => raceWithoutWaiting(25));

test('files with the same base name have their own health checks', async () => {
  const paths = ['a', 'b', 'c', 'd'].map((dir) => `/${dir}/config.yml`);
  for (const path of paths) await fleet.push(balancer, path, 'x', '-to=name=web-1');

  for (const dir of ['a', 'c']) rmSync(fleet.path('web-1', dir, 'up'));

  await fleet.until(async () => {
    const { code, result } = await fleet.run(balancer, 'push', 'status');
    expect(code).toBe(1);
    expect(result).toMatchObject([
      { resource: paths[0], nodes: [{ problem: expect.stringContaining('check is failing') }] },
      { resource: paths[1], nodes: [{ problem: null }] },
      { resource: paths[2], nodes: [{ problem: expect.stringContaining('service is down') }] },
      { resource: paths[3], nodes: [{ problem: null }] },
    ]);
    expect(await fleet.tagsOf('web-1')).toMatchObject({ down: 'c' });
  });
});
