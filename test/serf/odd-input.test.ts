// @module-tag ci
// @module-tag needs/serf
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Agent, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { allSee, statuses } from '../harness/mixed.ts';
import { killAll, run } from '../harness/processes.ts';

const serf = serfUnderTest();

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'odd-input-'));
});
afterEach(async () => {
  await killAll();
  await rm(dir, { recursive: true, force: true });
});

async function joined(flagsOf: (node: string) => readonly string[]): Promise<Agent[]> {
  const agents: Agent[] = [];
  for (const line of [tserf, serf, tserf, serf]) {
    const node = `${line.kind}-${agents.length + 1}`;
    agents.push(await Agent.start(line, { node, flags: flagsOf(node) }));
  }
  const [first, ...rest] = agents as [Agent, ...Agent[]];
  for (const agent of rest) expect(await agent.join(first)).toMatchObject({ code: 0 });
  await allSee(agents, statuses(agents, 'alive'));
  return agents;
}

test.each([
  { program: 'Serf', sender: 1 },
  { program: 'tserf', sender: 0 },
])(
  'every agent handles an event from $program with an invalid UTF-8 name once, even if it is replayed',
  async ({ sender }) => {
    const handled = (node: string) => join(dir, `${node}.handled`);
    const agents = await joined((node) => [
      `-event-handler=user=printf '%s %s\\n' "$SERF_USER_EVENT" "$SERF_USER_LTIME" >> ${handled(node)}`,
    ]);
    const { rpc } = agents[sender] as Agent;

    // Node cannot pass invalid UTF-8 in an argument, but a shell can.
    const send = `exec "$0" event -coalesce=false -rpc-addr=${rpc} $'bad\\xff' payload`;
    const sent = await run('bash', ['-c', send, serf.command]);
    expect(sent, sent.stdout).toMatchObject({ code: 0 });
    const linesOf = async (node: string) =>
      (await readFile(handled(node), 'latin1')).split('\n').slice(0, -1);
    await eventually(
      async () => {
        for (const { node } of agents) expect(await linesOf(node), node).toHaveLength(1);
      },
      { withinMs: 75_000 },
    );

    for (const agent of agents) {
      for (const other of agents) {
        if (other === agent) continue;
        const args = ['-replay', `-rpc-addr=${agent.rpc}`, other.gossip];
        expect(await call(agent.line, 'join', ...args)).toMatchObject({ code: 0 });
      }
    }
    await sleep(3_000);
    for (const { node } of agents) {
      const lines = await linesOf(node);
      expect(lines, node).toHaveLength(1);
      expect(lines[0], node).toMatch(/^bad(\xff|\xef\xbf\xbd) 1$/);
    }
  },
);
