// @module-tag ci
import { expect, test } from 'vitest';
import { readStatus } from '../../src/client/requests.js';
import { minute, second } from './world/clock.js';
import { runningCluster, statesOf } from './world/cluster.js';

const damage = '1 file differs';

/**
 * Creates two servers that run version 1. The files on `web-1` are damaged, but this has not been
 * detected yet.
 */
async function damagedCluster(verifyMs = 3 * second) {
  const cluster = await runningCluster(2, { verifyMs });
  const { world, client, web } = cluster;
  const [victim] = web;
  victim.service().damage = damage;

  /** The equivalent of `status -verify`. */
  async function verify(id: string) {
    for (;;) {
      const { running, silent } = await world.finish(client.requests.verify({ id }));
      if (running.count === 0) return silent.names;
    }
  }

  async function problems() {
    const [shop] = await world.finish(readStatus(client.requests.status, 'shop'));
    return shop?.nodes.map(({ problem }) => problem);
  }

  const starts = () => web.map((machine) => machine.service().started.length);
  return { ...cluster, victim, service: victim.service(), verify, problems, starts };
}

test('after an unclean shutdown, a node finds damage and repairs it by reconciliation', async () => {
  const { world, clock, victim, service, problems, starts } = await damagedCluster();

  victim.crash(second);
  await world.until(() => service.damage === undefined);
  await clock.run(minute);

  expect(starts()).toEqual([2, 1]);
  expect(await problems()).toEqual([undefined, undefined]);
});

test('an intact node verifies itself only after an unclean shutdown, and restarts nothing', async () => {
  const { clock, victim, service, starts } = await damagedCluster();
  service.damage = undefined;

  victim.leave(second);
  await clock.run(minute);
  expect(service.verifications).toBe(0);

  victim.crash(second);
  await clock.run(minute);
  expect(service.verifications).toBe(1);
  expect(starts()).toEqual([1, 1]);
});

test('a clean stop does not cancel a pending verification or repair', async () => {
  const { world, clock, victim, service, problems } = await damagedCluster();
  victim.refusal = 'not now';

  victim.crash(second);
  await world.until(() => service.verifications === 1);
  victim.leave(second);
  await clock.run(minute);
  expect(await problems()).toEqual([expect.stringContaining(damage), undefined]);

  victim.leave(second);
  victim.refusal = undefined;
  await world.until(() => service.damage === undefined);
  expect(service.verifications).toBe(2);
});

test('damage that an operator finds is reported across restarts, and not repaired automatically', async () => {
  const { clock, victim, service, verify, problems, starts } = await damagedCluster();
  expect(await problems()).toEqual([undefined, undefined]);

  await verify('first');
  expect(service.verifications).toBe(1);
  victim.leave(second);
  await clock.run(2 * minute);

  expect(await problems()).toEqual([damage, undefined]);
  expect(starts()).toEqual([1, 1]);

  service.damage = undefined;
  await verify('second');
  expect(await problems()).toEqual([undefined, undefined]);
});

test('reports a node that does not respond to a verification', async () => {
  const { ops, victim, verify } = await damagedCluster();
  victim.isDeafTo.add(ops);

  expect(await verify('first')).toEqual(['web-1']);
});

test('a flood of requests is coalesced into two verifications', async () => {
  const { clock, victim, service } = await damagedCluster();

  for (let count = 0; count < 30; count += 1) {
    void victim.engine().messages.verify({ id: `${count}` }, { from: 'evil' });
    await clock.run(10);
  }
  await clock.run(minute);

  expect(service.verifications).toBe(2);
});

test.each([0, 40 * second, 150 * second])(
  'repeating a rollout repairs only the damaged node, if verifying takes %i ms',
  async (verifyMs) => {
    const { deploy, service, problems, starts } = await damagedCluster(verifyMs);

    const progress = await deploy('1');

    expect(progress.end).toMatchObject({ result: 'succeeded' });
    expect(statesOf(progress)['web-1']).toBe('done');
    expect(starts()).toEqual([2, 1]);
    expect(service.verifications).toBe(1);
    expect(await problems()).toEqual([undefined, undefined]);
  },
);

test('the result says what a rollout has repaired', async () => {
  const { deploy } = await damagedCluster(0);

  const { nodes } = await deploy('1');

  expect(nodes.map(({ reason }) => reason)).toEqual([`repaired, because ${damage}`, undefined]);
});

test('a change does not wait for a verification, and invalidates its result even if it is undone', async () => {
  const { clock, victim, deploy, service, problems } = await damagedCluster(2 * minute);
  void victim.engine().messages.verify({ id: 'first' }, { from: 'ops' });
  const beganMs = clock.nowMs;

  await deploy('bad');

  expect(clock.nowMs - beganMs).toBeLessThan(2 * minute);
  await clock.run(2 * minute);
  expect(service.verifications).toBe(1);
  expect(await problems()).toEqual([undefined, undefined]);
});
