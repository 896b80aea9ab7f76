/**
 * `npm run soak` runs a mixed cluster of tserf and Serf agents for ten minutes. It kills, freezes,
 * restarts and partitions agents, rotates keys, and sends events. The cluster must converge after
 * each fault. Meanwhile, two more agents get deploys with pauses between them. No agent may leak
 * memory, descriptors, threads or timers. Requires a build.
 *
 * `-- --seconds=120 --agents=8 --seed=1` sets the duration, the cluster size and the random seed.
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Client } from '@tserf/client';
import { RandomSource } from '@tserf/simulator';
import { recentOutput, serfUnderTest, tserf } from '../../../test/harness/agents.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { closeNats } from '../../../test/harness/nat.ts';
import { killAll } from '../../../test/harness/processes.ts';
import { soakDeploys } from './deploys.ts';
import { faults, seedCount } from './faults.ts';
import { Node } from './node.ts';
import { type Growth, type Usage, usageOf } from './usage.ts';

/** Convergence can be slow, because failed members are retried only every 30 seconds. */
const convergenceTimeoutMs = 180_000;

/** Maximum growth in an agent's resource usage over the run. A pool of job threads may be open. */
const growthLimits: Usage = { memoryMiB: 60, descriptors: 10, threads: 2, timers: 200 };

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '600' },
    agents: { type: 'string', default: '20' },
    seed: { type: 'string' },
  },
});
const seed = Number(values.seed ?? Date.now() % 1_000_000);
const random = new RandomSource(seed);
const dir = mkdtempSync(join(tmpdir(), 'tserf-soak-'));
const nodes: Node[] = [];
let key = newKey();
log(`${values.agents} agents for ${values.seconds} s, seed ${seed}`);
try {
  await startAll(Number(values.agents));
  const forMs = Number(values.seconds) * 1_000;
  const [ofDeploys] = await Promise.all([soakDeploys(forMs, log), soak(forMs)]);
  checkGrowth([...(await Promise.all(nodes.map(growthOf))), ...ofDeploys]);
  log('The cluster converged, and no leaks were detected.');
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  const agents = nodes.map(({ agent }) => agent);
  console.error(recentOutput(agents, 5));
  process.exitCode = 1;
} finally {
  await killAll();
  closeNats();
  rmSync(dir, { recursive: true, force: true });
}

async function startAll(count: number): Promise<void> {
  const serf = serfUnderTest();
  for (let index = 0; index < count; index += 1) {
    const line = index % 4 === seedCount ? serf : tserf;
    const node = await Node.create(`soak-${index + 1}`, line, dir, key);
    await node.start(nodes.slice(0, seedCount));
    nodes.push(node);
  }
  await waitForConvergence();
}

async function soak(forMs: number): Promise<void> {
  const endMs = performance.now() + forMs;
  while (performance.now() < endMs) {
    for (const [name, fault] of Object.entries(faults)) {
      log(name);
      await fault(nodes, random);
      await waitForConvergence();
      await first().withClient(sendTraffic);
      await first().withClient(rotateKey);
    }
  }
}

/** Waits until every agent lists all nodes as alive, at their addresses. */
async function waitForConvergence(): Promise<void> {
  const startMs = performance.now();
  const expected = nodes.map(({ name, address }) => `${name} ${address} alive`);
  await eventually(
    async () => {
      for (const node of nodes) {
        const members = await node.withClient((client) => client.members());
        const listed = members.map(
          ({ name, address, port, status }) => `${name} ${address}:${port} ${status}`,
        );
        const different = [
          ...expected.filter((each) => !listed.includes(each)),
          ...listed.filter((each) => !expected.includes(each)),
        ];
        if (different.length === 0) continue;
        throw new Error(`the member list of ${node.name} differs:\n${different.join('\n')}`);
      }
    },
    { withinMs: convergenceTimeoutMs, everyMs: 500 },
  );
  log(`  converged after ${((performance.now() - startMs) / 1_000).toFixed(1)} s`);
  for (const node of nodes) node.initialUsage ??= await usageOf(node.agent);
}

async function sendTraffic(client: Client): Promise<void> {
  for (let sent = 0; sent < 200; sent += 1) await client.event(`event-${sent}`, 'x'.repeat(200));
  for await (const _ of await client.query('who', 'x'.repeat(200)));
}

/**
 * Rotates the cluster key. Gossip may miss a member, so each step is retried until all members
 * confirm it.
 */
async function rotateKey(client: Client): Promise<void> {
  const next = newKey();
  const steps = [
    () => client.installKey(next),
    () => client.useKey(next),
    () => client.removeKey(key),
  ];
  for (const step of steps) await eventually(step, { withinMs: 60_000 });
  key = next;
}

function checkGrowth(agents: readonly Growth[]): void {
  const grown: string[] = [];
  for (const { name, initialUsage, usage } of agents) {
    log(`  ${name} ${JSON.stringify(initialUsage)} ${JSON.stringify(usage)}`);
    for (const what of Object.keys(growthLimits) as (keyof Usage)[]) {
      const growth = usage[what] - (initialUsage?.[what] ?? 0);
      if (growth > growthLimits[what]) grown.push(`${name}: ${what} grew by ${growth}`);
    }
  }
  if (grown.length > 0) throw new Error(grown.join('\n'));
}

async function growthOf(node: Node): Promise<Growth> {
  return { name: node.name, initialUsage: node.initialUsage, usage: await usageOf(node.agent) };
}

function first(): Node {
  return nodes[0] as Node;
}

function newKey(): string {
  return randomBytes(32).toString('base64');
}

function log(text: string): void {
  console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);
}
