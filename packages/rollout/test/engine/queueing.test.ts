// @module-tag ci
import { expect, test, vi } from 'vitest';
import { Client } from './world/client.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

const quick = { canary: 0, batch: '100%' };

test('exactly one of several concurrent deploys runs if none of them waits', async () => {
  const { world, clock, web, ops } = await runningCluster(3, { isSigned: false });

  for (let race = 0; race < 25; race += 1) {
    const machines = race % 5 === 0 ? [ops, ops] : race % 2 ? [web[0], web[1]] : [...web, ops];
    const racers = machines.map(async (machine, index) => {
      const client = new Client(machine);
      await clock.pause(clock.between(0, 80));
      return client.follow(
        client.update('shop', `${race}.${index}`, { waits: false, plan: quick }),
      );
    });
    const results = await world.finish(Promise.allSettled(racers));

    const winners = results.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
    expect(
      winners.map(({ end }) => end?.result),
      `race ${race}`,
    ).toEqual(['succeeded']);
    for (const result of results)
      if (result.status === 'rejected') expect(result.reason).toMatchObject({ code: 'BUSY' });
  }
});

test('concurrent deploys that wait both succeed, and a rollback restores the first', async () => {
  const { world, web, rollback, versions } = await runningCluster(2);

  for (let race = 0; race < 5; race += 1) {
    const racers = web.map((machine, index) => {
      const client = new Client(machine);
      return client.follow(client.update('shop', `${race}.${index}`));
    });
    const results = await world.finish(Promise.all(racers));

    const [first, last] = results.sort((one, other) => one.beganMs - other.beganMs);
    expect([first?.end?.result, last?.end?.result]).toEqual(['succeeded', 'succeeded']);
    expect(versions()).toEqual([last?.version, last?.version]);
    expect((await rollback()).version).toBe(first?.version);
  }
});

test('queued commands run in order of arrival', async () => {
  const { world, clock, web, ops, begin } = await runningCluster(3);
  const commands = [begin('shop', '2')];

  for (const [index, machine] of [web[2], ops, web[0]].entries()) {
    await clock.run(2.3 * second);
    const client = new Client(machine);
    commands.push(client.follow(client.update('shop', `${index + 3}`)));
  }
  await world.finish(Promise.all(commands));

  expect(web[1].service().started).toEqual(['1', '2', '3', '4', '5']);
});

test('repeating a running command attaches to it, even through another agent', async () => {
  const { world, web, client } = await runningCluster(2);
  const first = await world.finish(client.update('shop', '2'));

  const repeated = await world.finish(new Client(web[1]).update('shop', '2', { waits: false }));

  expect(repeated).toEqual({ ...first, isAttached: true });
});

test('a command that stops waiting does not block the next one', async () => {
  const { world, clock, web, begin, versions } = await runningCluster(2);
  void begin('shop', '2');
  await clock.run(second);
  const onWait = () => {
    throw new Error('interrupted');
  };
  await expect(world.finish(new Client(web[0]).update('shop', '3', { onWait }))).rejects.toThrow();

  await world.finish(begin('shop', '4'), minute);

  expect(versions()).toEqual(['4', '4']);
});

test('the next command starts when the leases of a dead coordinator have expired', async () => {
  const { world, web, ops, client, versions } = await runningCluster(2);
  await world.finish(client.update('shop', '2'));
  await world.until(() => !web[0].service().isServing);
  ops.crash();

  const next = new Client(web[1]);
  await world.finish(next.follow(next.update('shop', '3')), 90 * second);

  expect(versions()).toEqual(['3', '3']);
});

test('a rollback does not queue behind another deploy of its app, which it would then undo', async () => {
  const { world, web, client, deploy, latest, versions } = await runningCluster(2);
  await deploy('2');
  await world.finish(client.update('shop', '3', { plan: { pauseMs: 5 * minute } }));
  await world.until(() => latest()?.pausedUntilMs);

  await expect(world.finish(new Client(web[1]).rollback('shop'))).rejects.toThrow(
    'is in progress: undo it with "tserf deploy cancel shop"',
  );
  expect(versions()).toEqual(['3', '2']);
});

test('a deploy that finds all leases taken gives up immediately, whichever ID is lower', async () => {
  const { world, clock, web, client } = await runningCluster(2);
  const late = new Client(web[1]);
  const { start } = late.requests;

  for (let round = 0; round < 6; round += 1) {
    let startMs = 0;
    vi.spyOn(late.requests, 'start').mockImplementation(async (input) => {
      await client.update('shop', `first-${round}`);
      const beganMs = clock.nowMs;
      const reply = await start(input);
      startMs = clock.nowMs - beganMs;
      return reply;
    });

    const loser = late.update('shop', `second-${round}`, { waits: false });

    await expect(world.finish(loser)).rejects.toMatchObject({ code: 'BUSY' });
    expect(startMs).toBeLessThan(3_000);
    await clock.run(minute);
  }
});
