// @module-tag nightly
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Agent, recentOutput, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { inEveryThread } from '../harness/preloads.ts';
import { killAll } from '../harness/processes.ts';

// Agents reap members every 15 s and look for lost ones every 30 s. These intervals are not
// configurable.
vi.setConfig({ testTimeout: 300_000 });

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'moved-half-'));
});
afterEach(async () => {
  await killAll();
  await rm(dir, { recursive: true, force: true });
});

/**
 * The network as one half of the cluster sees it: the addresses of host names, and the unreachable
 * addresses.
 */
interface Network {
  readonly names: Readonly<Record<string, readonly string[]>>;
  readonly unreachable: readonly string[];
}

const preload = fileURLToPath(new URL('./fixtures/stub-network.cjs', import.meta.url));
const pathOf = (half: string) => join(dir, `${half}.network.json`);

/** Replaces the file atomically, because agents read it for every packet. */
async function setNetwork(half: string, network: Network): Promise<void> {
  const next = `${pathOf(half)}.next`;
  await writeFile(next, JSON.stringify(network));
  await rename(next, pathOf(half));
}

async function start(node: string, host: string, port: number, seeds: readonly string[]) {
  const half = node.charAt(0);
  const config = join(dir, `${node}.json`);
  await writeFile(
    config,
    JSON.stringify({
      profile: 'local',
      // Reaps a failed member after 2 s instead of a day.
      reconnect_timeout: '2s',
      reconnect_interval: '1s',
      retry_join: seeds.map((name) => `${name}:${port}`),
      retry_interval: '1s',
    }),
  );
  return Agent.start(tserf, {
    node,
    host,
    gossipPort: port,
    flags: [`-config-file=${config}`],
    environment: { NODE_OPTIONS: inEveryThread(preload), STUB_NETWORK: pathOf(half) },
  });
}

async function all(agents: readonly Agent[], wanted: Record<string, string>, withinMs: number) {
  try {
    await eventually(
      async () => {
        for (const agent of agents) {
          const seen = (await agent.members()).map(({ name, addr, status }) => [
            name,
            `${addr.split(':')[0]} ${status}`,
          ]);
          expect(Object.fromEntries(seen), agent.node).toEqual(wanted);
        }
      },
      { withinMs, everyMs: 500 },
    );
  } catch (error) {
    throw new Error(`${error instanceof Error ? error.message : error}\n${recentOutput(agents)}`);
  }
}

test('members find seeds that moved to new addresses during a partition by resolving their names again', async () => {
  const a = ['127.62.0.1', '127.62.0.2'] as const;
  const b = ['127.62.0.11', '127.62.0.12'] as const;
  const moved = ['127.62.0.21', '127.62.0.22'] as const;
  const port = await freePort();
  const names = { 'a.test': a, 'b.test': b };
  const whole: Network = { names, unreachable: [] };
  for (const half of ['a', 'b']) await setNetwork(half, whole);
  const both = ['a.test', 'b.test'];
  const [a1, a2, b1, b2] = await Promise.all([
    start('a1', a[0], port, both),
    start('a2', a[1], port, both),
    start('b1', b[0], port, both),
    start('b2', b[1], port, both),
  ]);
  const halfA = { a1: `${a[0]} alive`, a2: `${a[1]} alive` };
  await all([a1, a2, b1, b2], { ...halfA, b1: `${b[0]} alive`, b2: `${b[1]} alive` }, 60_000);

  // A partition separates the halves until each has reaped the other.
  await setNetwork('a', { names, unreachable: [...b, ...moved] });
  await setNetwork('b', { names, unreachable: a });
  await all([a1, a2], halfA, 120_000);
  await all([b1, b2], { b1: `${b[0]} alive`, b2: `${b[1]} alive` }, 60_000);
  // Half b restarts at new addresses. It has no snapshot, and only its own name as a seed.
  await Promise.all([b1.kill(), b2.kill()]);
  const namesNow = { ...names, 'b.test': moved };
  await setNetwork('b', { names: namesNow, unreachable: a });
  const again = await Promise.all([
    start('b1', moved[0], port, ['b.test']),
    start('b2', moved[1], port, ['b.test']),
  ]);
  const halfB = { b1: `${moved[0]} alive`, b2: `${moved[1]} alive` };
  await all(again, halfB, 60_000);
  await all([a1, a2], halfA, 60_000);

  for (const half of ['a', 'b']) await setNetwork(half, { names: namesNow, unreachable: [] });

  await all([a1, a2, ...again], { ...halfA, ...halfB }, 200_000);
  expect(a1.process.stdout + a2.process.stdout).toMatch(
    /no known member at 127\.62\.0\.2[12]:\d+ \(seed b\.test:\d+\), contacting it/,
  );
});
