import { type MemberEvent, UserEvent } from '@tserf/core';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { handlerConfig } from '../../../src/handlers/handler-config.js';
import { testMember } from '../../../src/testing/index.js';
import { incomingQuery } from '../../events.js';
import { a, b, c, d, e, f, g, run, World } from './world.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const numbers = (count: number) => Array.from({ length: count }, (_, index) => `${index + 1}`);

/** Queues three events, the first of which is in progress on the owner. */
async function withQueue(members = [a, b, c]): Promise<World> {
  const world = await World.of(members);
  world.runMs = () => 3_000;
  for (const name of numbers(3)) world.send(name);
  await run(1_000);
  return world;
}

describe('the candidates', () => {
  test.for(['plain', 'library', 'serf'] as const)('include no %s member', async (kind) => {
    const world = await World.of([a, b, c, d, e, f], {
      [a]: kind,
      [b]: kind,
      [c]: kind,
      [d]: kind,
    });

    world.send('one');
    void world.get(e).take(incomingQuery('load'));
    await run(100);

    expect(world.summary).toEqual([`${e}: one`, `${e}: load`]);
    expect(world.get(f).handler?.candidates()).toEqual([e, f]);
  });

  test('include a member as soon as a reload has given it the handler', async () => {
    const world = await World.of([a, b], { [a]: 'plain' });
    world.get(a).reload(true);
    await run(100);

    world.send('one');
    await run(5_000);

    expect(world.summary).toEqual([`${a}: one`]);
  });

  test("include no member that `where` doesn't select", async () => {
    const world = await World.of([a, b]);
    for (const name of [a, b]) world.get(name).see(testMember({ name: a, tags: { role: 'db' } }));

    world.send('one', [b]);
    await run(100);

    expect(world.summary).toEqual([`${b}: one`]);
  });

  test('send nothing while there is nothing to do', async () => {
    const world = await World.of([a, b, c, d, e, f, g]);
    world.send('one');
    await run(10_000);
    const before = world.requests;

    await run(600_000);

    expect(world.requests).toBe(before);
    expect(vi.getTimerCount()).toBe(0);
  });
});

describe("the owner's unfinished events", () => {
  const handedOn = (to: string) => [`${a}: 1`, ...numbers(3).map((name) => `${to}: ${name}`)];

  test('wait for a slow handler', async () => {
    const world = await withQueue();
    world.runMs = () => 600_000;

    await run(1_300_000);

    expect(world.summary).toEqual([`${a}: 1`, `${a}: 2`, `${a}: 3`]);
  });

  test('run on its successor after a failure, however old they are', async () => {
    const world = await withQueue();
    world.get(a).crash();
    await run(120_000);
    expect(world.summary).toEqual([`${a}: 1`]);

    world.announce(a, { status: 'failed' });
    await run(10_000);

    expect(world.summary).toEqual(handedOn(b));
  });

  test('run on its successor after a leave, which waits for the one in progress', async () => {
    const world = await withQueue();
    world.get(a).own(false);
    world.announce(a, { status: 'leaving' });

    await run(10_000);

    expect(world.summary).toEqual([`${a}: 1`, `${b}: 2`, `${b}: 3`]);
    expect(world.runs[1]?.startedMs).toBeGreaterThan(world.runs[0]?.finishedMs ?? Infinity);
  });

  test('go back to it after a restart that nobody has noticed', async () => {
    const world = await withQueue();
    await Promise.all([world.get(a).stop(), run(600)]);
    world.send('4');
    await run(500);

    await world.add([a]);
    await run(15_000);

    expect(world.summary).toEqual([...handedOn(a), `${a}: 4`]);
  });

  test('survive the restart of every candidate, one after the other', async () => {
    const world = await World.of([a, b, c]);
    world.runMs = () => 1_000;
    for (const name of numbers(100)) world.send(name);

    for (const name of [a, b, c, a]) {
      await run(1_500);
      world.get(name).crash();
      await world.add([name]);
    }
    await run(120_000);

    const finished = world.runs.filter(({ finishedMs }) => finishedMs !== undefined);
    expect(finished.map(({ what }) => what)).toEqual(numbers(100));
  });

  test('include a whole burst, with the default queue', async () => {
    const world = new World();
    world.options = { queueLimit: handlerConfig({ script: 'true' }).queueLimit };
    world.runMs = () => 0;
    await world.add([a, b]);
    world.get(a).crash();
    for (const name of numbers(10_000)) world.send(name);

    world.announce(a, { status: 'failed' });
    await run(30_000);

    expect(world.drops).toEqual([]);
    expect(world.runs.map(({ what }) => what)).toEqual(numbers(10_000));
  });

  test('run on its successor when a reload removes its handler', async () => {
    const world = await withQueue();

    world.get(a).reload(false);
    await run(10_000);

    expect(world.summary).toEqual(handedOn(b));
  });

  test('run on its successor when it hangs, and not again when it recovers', async () => {
    const world = await withQueue();
    world.get(a).block(30_000);
    await run(5_000);
    const unfit = { tags: { unfit: 'blocked' } };
    world.announce(a, unfit);
    world.get(a).see(testMember({ name: a, ...unfit }));
    await run(60_000);

    world.announce(a, { tags: {} });
    world.get(a).see(testMember({ name: a }));
    await run(10_000);

    expect(world.summary).toEqual(handedOn(b));
  });

  test('are not repeated while an unfit owner is still running them, among many candidates', async () => {
    const world = await withQueue([a, b, c, d, e, f, g]);
    const unfit = { tags: { unfit: 'blocked' } };
    world.announce(a, unfit);
    world.get(a).see(testMember({ name: a, ...unfit }));

    await run(10_000);

    expect(world.summary).toEqual([`${a}: 1`, `${b}: 2`, `${b}: 3`]);
  });

  test('run on the last standby if all the others fail at once', async () => {
    const world = await withQueue([a, b, c, d, e, f, g]);
    await run(7_000);
    world.send('4');
    for (const name of [a, b, c, d, e, f]) world.get(name).crash();
    for (const name of [a, b, c, d, e, f]) world.announce(name, { status: 'failed' });

    await run(20_000);

    expect(world.summary.filter((line) => line.startsWith(g))).toEqual([`${g}: 3`, `${g}: 4`]);
  });

  test('are logged as dropped if no other member has the handler', async () => {
    const world = await withQueue([a]);

    await Promise.all([world.get(a).stop(), run(600)]);

    expect(world.log).toEqual([
      `${a}: agent: Dropping 2 queued event(s) of 'job', which no other member can take over`,
    ]);
  });
});

describe('an event', () => {
  test('that has missed the owner is passed on to it', async () => {
    const world = await World.of([a, b, c]);

    world.send('one', [c]);
    await run(2_000);

    expect(world.summary).toEqual([`${a}: one`]);
  });

  test('of the largest size is passed on', async () => {
    const world = await World.of([a, b]);

    for (const name of 'xyz') world.send(world.event(name, { payload: '\0'.repeat(9_215) }), [b]);
    await run(2_000);

    expect(world.summary).toEqual([`${a}: x`, `${a}: y`, `${a}: z`]);
  });

  test('for some members runs on the first of those, which reports it as handled', async () => {
    const world = await World.of([a, b, c, d, e, f, g]);
    const fields = world.event('one', { from: a, id: 7 });

    const results = [f, g].map((name) => world.get(name).take(new UserEvent(fields)));
    await run(10_000);

    expect(world.summary).toEqual([`${f}: one`]);
    expect(await Promise.all(results)).toEqual([true, false]);
  });

  test('is not repeated by a new owner that gets it in a replay', async () => {
    const world = await World.of([b, c]);
    const events = numbers(2_500).map((name) => world.event(name));
    for (const event of events) {
      world.send(event);
      await run(10);
    }
    world.introduce(await world.start(a));

    for (const event of events.slice(-512)) world.send({ ...event, isReplayed: true }, [a]);
    world.send('new');
    await run(5_000);

    expect(world.summary.slice(2_500)).toEqual([`${a}: new`]);
  });

  test('is not repeated by an owner that has restarted and knows no member yet', async () => {
    const world = await World.of([a, b]);
    const event = world.event('one');
    world.send(event);
    await run(100);
    world.get(a).crash();
    const restarted = await world.start(a);
    restarted.own(true);

    world.send({ ...event, isReplayed: true }, [a]);
    await run(2_000);
    world.introduce(restarted);
    await run(20_000);

    expect(world.summary).toEqual([`${a}: one`]);
  });

  test.for([
    ['stay down', false],
    ['are restarted at once', true],
  ] as const)('that kills its agents, which %s, is handed on twice', async ([, restarts]) => {
    const world = await World.of([a, b, c, d, e]);
    world.runMs = (what, process) => {
      if (what === 'poison') process.crash();
      return 0;
    };
    for (const name of ['before', 'poison', 'after']) world.send(name);

    for (let round = 0; round < 5; round += 1) {
      await run(3_000);
      for (const name of [a, b, c, d, e].filter((each) => !world.processes.has(each))) {
        if (restarts) await world.add([name]);
        else world.announce(name, { status: 'failed' });
      }
    }

    const runners = restarts ? [a, a, a, a] : [a, b, c, d];
    expect(world.summary.filter((line) => !line.endsWith('before'))).toEqual(
      runners.map((name, index) => `${name}: ${index < 3 ? 'poison' : 'after'}`),
    );
    expect(world.drops).toEqual([{ member: runners[3], reason: 'abandoned' }]);
  });

  test('is reported if a standby has no room for it', async () => {
    const world = new World();
    world.options = { queueLimit: 2 };
    await world.add([a, b]);
    world.get(a).crash();

    for (const name of numbers(5)) world.send(name);
    await run(8_000);
    world.announce(a, { status: 'failed' });
    await run(1_000);

    expect(world.summary).toEqual([`${b}: 1`, `${b}: 2`, `${b}: 3`]);
    expect(world.drops).toEqual(Array(2).fill({ member: b, reason: 'not kept' }));
  });

  test('is not reported if a standby had no room for it, but the owner has finished it', async () => {
    const world = new World();
    world.options = { queueLimit: 0 };
    await world.add([a, b, c, d, e]);

    for (const name of numbers(6)) {
      world.send(name);
      await run(100);
    }
    await run(20_000);

    expect(world.runs).toHaveLength(6);
    expect(world.drops).toEqual([]);
  });

  test('that kills its agents takes no other with it', async () => {
    const world = new World();
    world.options = { concurrency: 10 };
    await world.add([a, b, c, d]);
    world.runMs = (what, process) => {
      if (what === 'poison') setTimeout(() => process.crash(), 300);
      return 1_500;
    };
    for (const name of ['poison', ...numbers(12)]) world.send(name);

    for (const name of [a, b, c]) {
      await run(3_000);
      world.announce(name, { status: 'failed' });
    }
    await run(30_000);

    const finished = world.runs.filter(({ finishedMs }) => finishedMs !== undefined);
    expect(finished.map(({ what }) => what)).toEqual(numbers(12));
  });

  test('that reloads interrupt on its new owner is not handed on by that', async () => {
    const world = await withQueue([a, b]);
    world.isInterrupted = () => world.runs.length < 6;
    world.get(a).crash();
    world.announce(a, { status: 'failed' });

    await run(60_000);

    expect(world.summary.slice(1)).toEqual([...'1111123'].map((name) => `${b}: ${name}`));
  });

  test('is not repeated by an owner that was paused, and does not know that it was replaced', async () => {
    const world = await World.of([a, b]);
    world.get(a).block(15_000);
    for (const name of numbers(20)) world.send(name);
    await run(6_000);
    world.announce(a, { status: 'failed' });
    await run(9_500);

    world.announce(a, { status: 'alive' });
    await run(5_000);

    expect(world.summary).toEqual(numbers(20).map((name) => `${b}: ${name}`));
  });

  test('is reported, and sets no timer, if `where` stops selecting the only candidate', async () => {
    const world = await withQueue([a]);

    world.get(a).see(testMember({ name: a, tags: { role: 'db' } }));
    await run(10_000);

    expect(world.get(a).handler?.ownerProblem()).toContain("'where' no longer selects");
    expect(world.get(a).handler?.waiting).toBe(2);
    expect(vi.getTimerCount()).toBe(0);
  });

  test('waits for the quorum, and is not repeated if the other side has handled it', async () => {
    const world = new World();
    world.options = { quorum: 2 };
    await world.add([a, b, c]);
    world.announce(a, { status: 'failed' });
    for (const name of [b, c]) world.get(a).see(testMember({ name, status: 'failed' }));
    world.canReach = (from, to) => from !== a && to !== a;
    world.send('both');
    world.send('minority', [a]);
    await run(20_000);
    expect(world.summary).toEqual([`${b}: both`]);

    world.canReach = () => true;
    world.introduce(world.get(a));
    await run(6_000);

    expect(world.summary).toEqual([`${b}: both`, `${a}: minority`]);
  });

  test('that a later one has replaced on the owner is not run for a standby that kept it', async () => {
    const world = await World.of([a, b]);
    const first = world.event('first');
    world.get(a).handler?.skip(new UserEvent(first));

    world.send(first, [b]);
    world.send('second');
    await run(5_000);

    expect(world.summary).toEqual([`${a}: second`]);
  });

  test('that waits for a live owner that never answers is reported', async () => {
    const world = await World.of([a, b]);
    world.canReach = () => false;

    world.send('one', [b]);
    await run(40_000);

    expect(world.get(b).handler?.ownerProblem()).toContain(`waiting for '${a}'`);
  });
});

describe('an agent of 0.1.0', () => {
  test('stays the owner, and its old events do not run again after its upgrade', async () => {
    const world = await World.of([a, b], { [a]: 'legacy' });
    const old = world.event('old');
    world.send(old);
    await run(100);

    world.get(a).crash();
    world.send('during the upgrade');
    await run(3_000);
    world.introduce(await world.start(a));
    world.send({ ...old, isReplayed: true }, [a]);
    await run(5_000);

    expect(world.summary).toEqual([`${a}: during the upgrade`]);
  });

  test('is not left an event that it leaves to a member without the handler', async () => {
    const world = await World.of([a, b, c], { [a]: 'plain', [b]: 'legacy' });

    world.send('one');
    await run(2_000);

    expect(world.summary).toEqual([`${c}: one`]);
  });
});

test('an invalid report is refused', async () => {
  const world = await World.of([a]);

  expect(() => world.get(a).handler?.respond(b, { instance: 1 })).toThrow('invalid report');
});

describe('a member event', () => {
  const change = (type: MemberEvent['type'], ...names: readonly string[]): MemberEvent => ({
    type,
    members: names.map((name) => testMember({ name })),
  });
  const deliver = (world: World, event: MemberEvent, to: Iterable<string>) => {
    for (const name of to) void world.get(name).take(event);
  };

  test('about a newcomer that ranks first is handled once, and the old members not again', async () => {
    const world = await World.of([b, c]);
    const newcomer = await world.start(a);
    deliver(world, change('member-join', a), [a]);
    await run(1_500);

    world.introduce(newcomer);
    await run(1_000);
    deliver(world, change('member-join', a), [b, c]);
    deliver(world, change('member-join', b, c), [a]);
    await run(1_000);

    expect(world.summary).toEqual([`${b}: member-join ${a}`]);
  });

  test('about the second member is handled by the first', async () => {
    const world = await World.of([b]);
    await world.add([a]);

    deliver(world, change('member-join', a), [b]);
    deliver(world, change('member-join', a, b), [a]);
    await run(1_000);

    expect(world.summary).toEqual([`${b}: member-join ${a}`]);
  });

  test('about a later newcomer is handled once, however the members have batched the joins', async () => {
    const world = await World.of([b]);
    await world.add([a]);
    await world.add([c]);

    deliver(world, change('member-join', a), [b]);
    deliver(world, change('member-join', c), [b]);
    deliver(world, change('member-join', a, b, c), [a, c]);
    await run(1_000);

    expect(world.summary).toEqual([`${b}: member-join ${a}`, `${a}: member-join ${c}`]);
  });

  test.for([
    [{ status: 'failed' }, 29_000, 1],
    [{ status: 'failed' }, 31_000, 0],
    [{ tags: { unfit: 'blocked' } }, 29_000, 1],
    [{ status: 'leaving' }, 900, 1],
    [{ status: 'leaving' }, 1_100, 0],
  ] as const)('that the owner has missed, with %o after %d ms', async ([changes, ms, count]) => {
    const world = await World.of([a, b]);
    deliver(world, change('member-update', c), [b]);
    void world.get(b).take(incomingQuery('load'));
    await run(ms);

    world.announce(a, changes);
    await run(100);

    expect(world.summary).toEqual(Array(count).fill(`${b}: member-update ${c}`));
  });

  test('is logged and not handled without a quorum', async () => {
    const world = new World();
    world.options = { quorum: 2 };
    await world.add([a]);

    deliver(world, change('member-failed', b), [a]);
    await run(100);

    expect(world.summary).toEqual([]);
    expect(world.log).toEqual([
      `${a}: agent: Ignoring member-failed for 'job': it needs 2 live members that match 'where', and has 1`,
    ]);
  });
});
