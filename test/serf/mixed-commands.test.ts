// @module-tag ci
// @module-tag needs/serf
import { afterEach, describe, expect, test } from 'vitest';
import { Agent, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { ours, plainAndEncrypted, startJoined, tagsOf, theirs } from '../harness/mixed.ts';
import { killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

afterEach(killAll);

test('handlers -all lists the handlers of tserf agents, and identifies Serf agents', async () => {
  const agents = await startJoined(1, ['-event-handler=user:deploy=true']);

  const { stdout } = await call(tserf, 'handlers', '-all', `-rpc-addr=${ours(agents)[0].rpc}`);

  expect(stdout).toBe(`tserf-1  true  idle  waiting 0  succeeded 0  failed 0  timed out 0  dropped 0
serf-1: not a tserf agent
`);
});

test("Serf's own command stops a tserf agent", async () => {
  const agent = await Agent.start(tserf, { node: 'web-1' });

  const { stdout } = await call(serf, 'leave', `-rpc-addr=${agent.rpc}`);

  expect(stdout).toContain('Graceful leave complete');
  expect(await agent.process.exited).toBe(0);
});

describe.each(plainAndEncrypted)('in a mixed $form cluster', ({ flags }) => {
  test('tag changes reach all members, and reachability and rtt cover all of them', async () => {
    const agents = await startJoined(3, flags);
    const ask = (agent: Agent, line: typeof serf, command: string, ...args: readonly string[]) =>
      call(line, command, `-rpc-addr=${agent.rpc}`, ...args);
    const changes = [
      { agent: ours(agents)[0], line: serf },
      { agent: theirs(agents)[0], line: tserf },
    ];

    for (const { agent, line } of changes) {
      const done = await ask(agent, line, 'tags', '-set', 'new=ü|<&>', '-delete', 'role');
      expect(done).toMatchObject({ code: 0 });
    }
    const changed = changes.map(({ agent }) => agent.node);
    await eventually(
      async () => {
        for (const agent of agents) {
          for (const { name, tags } of await agent.members()) {
            const { role, ...rest } = tagsOf(name);
            expect(tags, `${name} by ${agent.node}`).toEqual(
              changed.includes(name) ? { ...rest, new: 'ü|<&>' } : { ...rest, role },
            );
          }
        }
      },
      { withinMs: 75_000, everyMs: 500 },
    );

    for (const { agent, line } of changes) {
      // Gossip can miss a member, even in Serf-only clusters.
      await eventually(
        async () => {
          const { code, stdout } = await ask(agent, line, 'reachability');
          expect(stdout).toMatch(/^Total members: 6, live members: 6\n/);
          expect(stdout).toMatch(/\nSuccessfully contacted all live nodes\n$/);
          expect(code).toBe(0);
        },
        { withinMs: 60_000 },
      );
      for (const [one, other] of [
        ['tserf-2', 'serf-2'],
        ['serf-2', 'serf-3'],
        ['tserf-2', 'tserf-3'],
      ]) {
        // Coordinates come from pings, and each node sends only one per second.
        await eventually(
          async () => {
            const { code, stdout } = await ask(agent, line, 'rtt', `${one}`, `${other}`);
            expect(stdout).toMatch(
              new RegExp(`^Estimated ${one} <-> ${other} rtt: \\d+\\.\\d{3} ms\\n$`),
            );
            expect(code).toBe(0);
          },
          { withinMs: 60_000 },
        );
      }
    }
  });
});
