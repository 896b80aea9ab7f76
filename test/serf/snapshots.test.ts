// @module-tag ci
// @module-tag needs/serf
import { appendFile, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Agent, type CommandLine, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

let dir: string;
let snapshot: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'snapshots-'));
  snapshot = join(dir, 'serf.snapshot');
});
afterEach(async () => {
  await killAll();
  await rm(dir, { recursive: true, force: true });
});

const restarts: readonly {
  readonly what: string;
  readonly before: CommandLine;
  after: CommandLine;
}[] = [
  { what: 'tserf with a snapshot from Serf', before: serf, after: tserf },
  { what: 'Serf with a snapshot from tserf', before: tserf, after: serf },
];

describe.each(restarts)('$what', ({ before, after }) => {
  test('rejoins the cluster and continues the Lamport clocks', async () => {
    const { peer, node } = await clusterOfTwo(before);
    for (const name of ['one', 'two', 'three']) await event(peer, name);
    await eventually(async () => expect(await clock(node, 'event_time')).toBe(4), {
      withinMs: 60_000,
    });
    await stop(node);

    const again = await restart(after, node);

    await allAlive(peer, again);
    // The peer replays older events, but they are not delivered again, because their Lamport times
    // are below the clock in the snapshot.
    const deliveries = (agent: Agent) => agent.process.stdout.match(/Received event: user/g) ?? [];
    await event(peer, 'four');
    await eventually(() => expect(deliveries(again)).toHaveLength(1), { withinMs: 60_000 });
    expect(await clock(again, 'event_time')).toBe(5);
    expect(again.process.stdout).toContain('serf: Re-joined to previously known node: peer: ');
    expect(again.process.stdout).not.toContain('Unrecognized snapshot line');
  });

  test('rejoins after a leave only with -rejoin', async () => {
    const { peer, node } = await clusterOfTwo(before);
    expect(await node.leave()).toBe(0);
    expect(await readFile(snapshot, 'utf8')).toMatch(/^leave$/m);
    const left = await readFile(snapshot, 'utf8');

    const alone = await restart(after, node);
    await new Promise((resolve) => setTimeout(resolve, 2_000));
    expect(await alone.statuses()).toEqual({ node: 'alive' });
    await alone.kill();

    await rm(snapshot);
    await appendFile(snapshot, left);
    const again = await restart(after, node, '-rejoin');
    await allAlive(peer, again);
    expect(again.process.stdout).toContain('serf: Ignoring previous leave in snapshot');
  });

  test('ignores a truncated last line and unknown lines', async () => {
    const { peer, node } = await clusterOfTwo(before);
    await stop(node);
    await appendFile(snapshot, 'frobnicate: 1\nclock: 9999');

    const again = await restart(after, node);

    await allAlive(peer, again);
    expect(await clock(again, 'member_time')).toBeLessThan(1_000);
    expect(again.process.stdout.match(/Unrecognized snapshot line: frobnicate: 1/g)).toHaveLength(
      1,
    );
  });
});

test("Serf ignores tserf's snapshot entries about failed members", async () => {
  const { peer, node } = await clusterOfTwo(tserf);
  await peer.kill();
  const note = new RegExp(`^not-alive: peer\\n# failed: peer ${peer.gossip}$`, 'm');
  await eventually(async () => expect(await readFile(snapshot, 'utf8')).toMatch(note), {
    withinMs: 60_000,
  });
  await stop(node);

  const again = await restart(serf, node);

  expect(await again.statuses()).toEqual({ node: 'alive' });
  expect(again.process.stdout).not.toContain('Unrecognized snapshot line');
  // Serf would try to rejoin the peer if the snapshot listed it as alive.
  expect(again.process.stdout).not.toContain('previously known node: peer');
});

/** Starts a Serf agent, `peer`, and an agent with a snapshot, `node`, that joins it. */
async function clusterOfTwo(line: CommandLine): Promise<{ peer: Agent; node: Agent }> {
  const peer = await Agent.start(serf, { node: 'peer' });
  const node = await Agent.start(line, { node: 'node', flags: [`-snapshot=${snapshot}`] });
  expect(await node.join(peer)).toMatchObject({ code: 0 });
  await allAlive(peer, node);
  return { peer, node };
}

/** Starts tserf or Serf with the name, address and snapshot of an agent that has stopped. */
function restart(line: CommandLine, { node, gossip }: Agent, ...flags: string[]): Promise<Agent> {
  const gossipPort = Number(gossip.split(':')[1]);
  return Agent.start(line, { node, gossipPort, flags: [`-snapshot=${snapshot}`, ...flags] });
}

/** Stops an agent with SIGTERM, without leaving the cluster. */
async function stop(agent: Agent): Promise<void> {
  // Agents write their snapshot with a delay of up to half a second.
  await new Promise((resolve) => setTimeout(resolve, 700));
  agent.process.signal('SIGTERM');
  await agent.process.exited;
}

async function event(agent: Agent, name: string): Promise<void> {
  const sent = await call(agent.line, 'event', `-rpc-addr=${agent.rpc}`, '-coalesce=false', name);
  expect(sent).toMatchObject({ code: 0 });
}

async function clock(agent: Agent, name: string): Promise<number> {
  const { stdout } = await call(agent.line, 'info', '-format=json', `-rpc-addr=${agent.rpc}`);
  return Number((JSON.parse(stdout) as { serf: Record<string, string> }).serf[name]);
}

async function allAlive(...agents: readonly Agent[]): Promise<void> {
  const expected = Object.fromEntries(agents.map(({ node }) => [node, 'alive']));
  await eventually(
    async () => {
      for (const agent of agents) expect(await agent.statuses()).toEqual(expected);
    },
    { withinMs: 60_000 },
  );
}
