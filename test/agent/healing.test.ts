// @module-tag nightly
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Agent, recentOutput, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { closeNats, Nat } from '../harness/nat.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';

vi.setConfig({ testTimeout: 300_000 });

let dir: string;
const agents: Agent[] = [];
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'healing-'));
});
afterEach(async () => {
  agents.length = 0;
  await killAll();
  closeNats();
  await rm(dir, { recursive: true, force: true });
});

/** Reaps a failed member after 2 s instead of a day. */
const shortMemory = { reconnect_timeout: '2s', reconnect_interval: '1s', tombstone_timeout: '2s' };

async function start(
  node: string,
  gossipPort: number,
  settings: Readonly<Record<string, unknown>> = {},
  advertise?: string,
): Promise<Agent> {
  const file = join(dir, `${node}.json`);
  await writeFile(file, JSON.stringify({ profile: 'local', ...shortMemory, ...settings }));
  const flags = [`-config-file=${file}`];
  const agent = await Agent.start(tserf, {
    node,
    gossipPort,
    flags,
    ...(advertise !== undefined && { advertise }),
  });
  agents.push(agent);
  return agent;
}

async function all(those: readonly Agent[], expected: Record<string, string>): Promise<void> {
  try {
    await eventually(
      async () => {
        for (const agent of those) expect(await agent.statuses()).toEqual(expected);
      },
      { withinMs: 180_000, everyMs: 500 },
    );
  } catch (error) {
    throw new Error(`${error instanceof Error ? error.message : error}\n${recentOutput(agents)}`);
  }
}

test('two members that reaped each other during a partition form one cluster again', async () => {
  const a = await behindRelay('a');
  const b = await behindRelay('b');
  expect(await a.agent.join(b.agent)).toMatchObject({ code: 0 });
  const alive = { a: 'alive', b: 'alive' };
  await all([a.agent, b.agent], alive);

  for (const { relay } of [a, b]) relay.isCut = true;
  await all([a.agent], { a: 'alive' });
  await all([b.agent], { b: 'alive' });
  for (const { relay } of [a, b]) relay.isCut = false;

  await all([a.agent, b.agent], alive);
  expect(a.agent.process.stdout + b.agent.process.stdout).toMatch(/serf: rediscovered [ab] at /);
});

/**
 * Starts an agent that others can reach only through a relay. Setting `relay.isCut` disconnects it.
 */
async function behindRelay(node: string): Promise<{ agent: Agent; relay: Nat }> {
  const outer = await freePort();
  const inner = await freePort();
  const relay = await Nat.start(outer, inner);
  return { agent: await start(node, inner, {}, `127.0.0.1:${outer}`), relay };
}

test('members find a new agent at the address of a seed that left', async () => {
  const portA = await freePort();
  const portSeed = await freePort();
  const seed = await start('seed', portSeed);
  // Use `retry_join`. With `start_join`, the agent would exit if its only attempt exceeded the
  // profile's one-second timeout.
  const seeds = { retry_join: [`localhost:${portSeed}`], retry_interval: '1s' };
  const a = await start('a', portA, seeds);
  await all([a, seed], { a: 'alive', seed: 'alive' });

  // Make the seed leave, because members do not try to reconnect to a member that has left.
  expect(await seed.leave()).toBe(0);
  await all([a], { a: 'alive' });
  const again = await start('other', portSeed);

  await all([a, again], { a: 'alive', other: 'alive' });
});

test('members that all failed form one cluster again when they restart from their snapshots', async () => {
  const names = ['a', 'b', 'c'];
  const ports = await Promise.all(names.map(() => freePort()));
  const startAll = () =>
    Promise.all(
      names.map((node, index) =>
        start(node, ports[index] as number, { snapshot_path: join(dir, `${node}.snapshot`) }),
      ),
    );
  const first = await startAll();
  const alive = { a: 'alive', b: 'alive', c: 'alive' };
  for (const other of first.slice(1))
    expect(await other.join(first[0] as Agent)).toMatchObject({ code: 0 });
  await all(first, alive);

  // `a` dies last, so that it sees the others fail and reaps them.
  const [a, b, c] = first as [Agent, Agent, Agent];
  await b.kill();
  await c.kill();
  await all([a], { a: 'alive' });
  await a.kill();
  expect(await readFile(join(dir, 'a.snapshot'), 'utf8')).toMatch(/^# failed: b /m);

  await all(await startAll(), alive);
});
