// @module-tag ci
// @module-tag needs/serf
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { afterEach, describe, expect, test } from 'vitest';
import { Agent, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import {
  allSee,
  encrypted,
  lastOf,
  ours,
  plainAndEncrypted,
  startAll,
  startJoined,
  statuses,
  tagsOf,
  theirs,
} from '../harness/mixed.ts';
import { killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

afterEach(killAll);

/**
 * If two Serf agents do a push/pull just before a third agent's leave intent arrives, one of them
 * can drop the intent as outdated. That agent then lists the third as failed until a later
 * push/pull corrects it. tserf repeats its leave intent, so tests in which a tserf agent leaves do
 * not need this timeout.
 */
const leaveRepairMs = 90_000;

const forms = [...plainAndEncrypted, { form: 'uncompressed', flags: ['-disable-compression'] }];

describe.each(forms)('a mixed $form cluster', ({ flags }) => {
  test('joins in both directions and agrees on members and tags', async () => {
    const agents = await startAll(2, flags);
    const [ourFirst, ourSecond] = ours(agents);
    const [theirFirst, theirSecond] = theirs(agents);

    expect(await ourFirst.join(theirFirst)).toMatchObject({ code: 0 });
    expect(await theirSecond.join(ourFirst)).toMatchObject({ code: 0 });
    expect(await ourSecond.join(theirSecond)).toMatchObject({ code: 0 });

    await allSee(agents, statuses(agents, 'alive'));
    for (const agent of agents) {
      for (const by of [tserf, serf]) {
        const tags = Object.fromEntries((await agent.members(by)).map((m) => [m.name, m.tags]));
        expect(tags).toEqual(
          Object.fromEntries(
            agents.map(({ node }) => [node, { role: 'test', node, odd: 'ü=, x' }]),
          ),
        );
      }
    }
  });
});

// The join test covers each wire format. Failures and leaves behave the same in all of them.
describe('a mixed cluster', () => {
  const flags = [encrypted];

  test('lists killed agents as failed, and agents that leave as left', async () => {
    const agents = await startJoined(2, flags);
    const [ourFirst, ourSecond] = ours(agents);
    const [theirFirst, theirSecond] = theirs(agents);

    await theirSecond.kill();
    let expected = { ...statuses(agents, 'alive'), [theirSecond.node]: 'failed' };
    await allSee([ourFirst, ourSecond, theirFirst], expected, 60_000);

    expect(await ourSecond.leave()).toBe(0);
    expected = { ...expected, [ourSecond.node]: 'left' };
    await allSee([ourFirst, theirFirst], expected);

    expect(await theirFirst.leave()).toBe(0);
    expected = { ...expected, [theirFirst.node]: 'left' };
    await allSee([ourFirst], expected);
  });

  test('lists a tserf agent as left even if it does a push/pull while it leaves', async () => {
    const agents = await startJoined(2, flags);
    const leaver = ours(agents)[1];
    const [theirFirst] = theirs(agents);

    // Connect first, because spawning a process for each command could take too long.
    const [asking, joining] = await Promise.all(
      [leaver, theirFirst].map(({ rpc }) => Client.connect({ address: rpc })),
    );

    const left = leaver.leave();
    await eventually(
      async () => {
        const self = (await asking?.members())?.find(({ name }) => name === leaver.node);
        expect(self?.status).toBe('leaving');
      },
      { withinMs: 60_000, everyMs: 5 },
    );
    expect(await joining?.join([leaver.gossip])).toBe(1);
    await Promise.all([asking?.close(), joining?.close()]);

    expect(await left).toBe(0);
    const others = agents.filter((agent) => agent !== leaver);
    await allSee(others, { ...statuses(agents, 'alive'), [leaver.node]: 'left' });
  });

  test.each([
    { program: 'tserf', line: tserf },
    { program: 'Serf', line: serf },
  ])(
    'lists a killed $program agent as failed, and as alive after its restart',

    async ({ line }) => {
      const agents = await startJoined(2, flags);
      const victim = lastOf(agents, line);
      const others = agents.filter((agent) => agent !== victim);

      await victim.kill();
      await allSee(others, { ...statuses(agents, 'alive'), [victim.node]: 'failed' }, 60_000);

      const back = await Agent.start(line, {
        node: victim.node,
        gossipPort: Number(victim.gossip.split(':')[1]),
        tags: tagsOf(victim.node),
        flags,
      });
      expect(await back.join(others[0] as Agent)).toMatchObject({ code: 0 });
      await allSee([...others, back], statuses(agents, 'alive'));
    },
  );
});

describe.each([
  { program: 'tserf', line: tserf },
  { program: 'Serf', line: serf },
])('a $program agent that restarts on a new address', ({ line }) => {
  test('is alive for all members within 20 s if it had left', async () => {
    const agents = await startJoined(2, []);
    const leaver = lastOf(agents, line);
    const others = agents.filter((agent) => agent !== leaver);
    await leaver.leave();
    await allSee(
      others,
      { ...statuses(agents, 'alive'), [leaver.node]: 'left' },
      line === serf ? leaveRepairMs : undefined,
    );

    const back = await Agent.start(line, { node: leaver.node, tags: tagsOf(leaver.node) });
    expect(await back.join(others[0] as Agent)).toMatchObject({ code: 0 });

    await allSee([...others, back], statuses(agents, 'alive'), 20_000);
    for (const agent of others) {
      expect((await agent.members()).find(({ name }) => name === back.node)?.addr).toBe(
        back.gossip,
      );
    }
  });

  test('is alive for all members within 90 s if it had been killed, and no agent exits', async () => {
    const agents = await startJoined(2, []);
    const victim = lastOf(agents, line);
    const others = agents.filter((agent) => agent !== victim);
    await victim.kill();
    await allSee(others, { ...statuses(agents, 'alive'), [victim.node]: 'failed' }, 60_000);

    const back = await Agent.start(line, { node: victim.node, tags: tagsOf(victim.node) });
    await back.join(others[0] as Agent);

    await eventually(
      async () => {
        for (const agent of others) {
          const entry = (await agent.members()).find(({ name }) => name === back.node);
          expect(entry).toMatchObject({ status: 'alive', addr: back.gossip });
        }
      },
      { withinMs: 90_000, everyMs: 1_000 },
    );
    for (const agent of [...others, back]) expect(agent.process.alive).toBe(true);
  });
});

describe('after a suspension of 12 s', () => {
  test('a tserf agent does not report other members as failed', async () => {
    const agents = await startJoined(2, []);
    const frozen = ours(agents)[1];

    frozen.freeze();
    await sleep(12_000);
    const logged = new Map(agents.map((agent) => [agent, agent.process.stdout.length]));
    frozen.thaw();

    await allSee(agents, statuses(agents, 'alive'), 60_000);
    await sleep(5_000);
    for (const agent of agents) {
      const since = agent.process.stdout.slice(logged.get(agent));
      const reported = [...since.matchAll(/EventMemberFailed: (\S+)/g)].map((match) => match[1]);
      expect(reported.filter((name) => name !== frozen.node)).toEqual([]);
    }
    await allSee(agents, statuses(agents, 'alive'));
  });
});
