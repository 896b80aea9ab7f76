// @module-tag ci
// @module-tag needs/serf
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Agent, recentOutput, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { allSee, encrypted, ours, startJoined, statuses, theirs } from '../harness/mixed.ts';
import { killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

/** Returns a member's address and status, as listed by the agent `by`. */
async function seen(by: Agent, node: string): Promise<string | undefined> {
  const member = (await by.members()).find(({ name }) => name === node);
  return member && `${member.addr} ${member.status}`;
}

describe('in a mixed cluster', () => {
  const flags = [encrypted];
  let agents: Agent[];
  beforeAll(async () => {
    agents = await startJoined(2, flags);
  });
  afterAll(killAll);

  test.each([
    { rival: 'a tserf agent with the name of a Serf agent', line: tserf, name: 'serf-1' },
    { rival: 'a Serf agent with the name of a tserf agent', line: serf, name: 'tserf-1' },
    { rival: 'a tserf agent with the name of another tserf agent', line: tserf, name: 'tserf-2' },
  ])('$rival exits, and the cluster does not change', async ({ line, name }) => {
    const holder = agents.find(({ node }) => node === name) as Agent;
    const seed = agents.find(({ node }) => node !== name) as Agent;

    const rival = await Agent.start(line, { node: name, flags });
    await rival.join(seed);
    const code = await Promise.race([
      rival.process.exited,
      new Promise((resolve) => setTimeout(() => resolve('still running'), 60_000)),
    ]);

    // Serf exits with 0, so a supervisor would not notice.
    expect(code, recentOutput([rival])).toBe(line === serf ? 0 : 1);
    expect(rival.process.stdout).toContain('minority in name conflict resolution');
    expect(rival.process.stdout).toContain('agent: Serf shutdown detected, quitting');
    await allSee(agents, statuses(agents, 'alive'));
    for (const agent of agents) {
      expect(agent.process.alive).toBe(true);
      expect(await seen(agent, name)).toBe(`${holder.gossip} alive`);
    }
  });

  test('a killed tserf agent that immediately restarts on a new address keeps its name', async () => {
    const [lost] = ours(agents);
    const [seed] = theirs(agents);
    // Start the new agent before killing the old one, so that the others still list the old one as
    // alive when the new one joins.
    const again = await Agent.start(tserf, { node: lost.node, flags });
    await lost.kill();
    await again.join(seed);
    await again.process.printed(/keeps its name/);

    const others = agents.filter((agent) => agent !== lost);
    await eventually(
      async () => {
        expect(again.process.alive, recentOutput([again])).toBe(true);
        for (const agent of others) {
          expect(await seen(agent, lost.node), agent.node).toBe(`${again.gossip} alive`);
        }
      },
      { withinMs: 150_000, everyMs: 1_000 },
    );
  });
});
