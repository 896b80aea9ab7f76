// @module-tag ci
// @module-tag needs/serf
import { randomUUID } from 'node:crypto';
import { afterEach, expect, test } from 'vitest';
import { Agent, recentOutput, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

afterEach(killAll);

test('tserf and Serf discover each other by mDNS, but not agents of another cluster', async () => {
  // The name is unique, because other agents on this machine can receive the mDNS queries.
  const cluster = `interop-${randomUUID()}`;
  const flags = ['-iface=lo', `-discover=${cluster}`];
  const theirs = await Agent.start(serf, { node: 'theirs', flags });
  const ours = await Agent.start(tserf, { node: 'ours', flags });
  const outsider = await Agent.start(tserf, {
    node: 'outsider',
    flags: ['-iface=lo', `-discover=other-${cluster}`],
  });

  const agents = [theirs, ours];
  try {
    await eventually(
      async () => {
        for (const agent of agents) {
          expect(await agent.statuses(), agent.node).toEqual({ ours: 'alive', theirs: 'alive' });
        }
      },
      { withinMs: 60_000, everyMs: 250 },
    );
  } catch (error) {
    throw new Error(recentOutput(agents), { cause: error });
  }
  expect(await outsider.statuses()).toEqual({ outsider: 'alive' });
});
