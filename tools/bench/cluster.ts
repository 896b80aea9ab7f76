import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { Agent, type CommandLine } from '../../test/harness/agents.ts';
import { type Benchmark, figureOf, interleave, median } from './figures.ts';
import { cpuSeconds } from './usage.ts';

const size = 20;
const idleSeconds = 20;

/** Measures how long a 20-node cluster takes to form, and its resource usage when idle. */
export const cluster: Benchmark = async (implementations) => {
  const results = await interleave(implementations, 3, measure);
  return [
    figureOf(results, `start ${size} agents until converged`, 'ms', (each) => each.formedMs),
    figureOf(results, 'memory of an idle agent', 'MiB', (each) => each.residentMiB),
    figureOf(results, 'CPU of an idle agent', '%', (each) => each.idlePercent),
  ];
};

async function measure(line: CommandLine) {
  const seed = await Agent.start(line, { node: 'bench-1', flags: ['-log-level=info'] });
  const fromMs = performance.now();
  const others = await Promise.all(
    Array.from({ length: size - 1 }, (_, index) =>
      Agent.start(line, {
        node: `bench-${index + 2}`,
        flags: [`-join=${seed.gossip}`, '-log-level=info'],
      }),
    ),
  );
  const agents = [seed, ...others];
  await Promise.all(agents.map(waitForAllMembers));
  const formedMs = performance.now() - fromMs;

  // Wait for join gossip and the initial garbage collections to settle.
  await sleep(60_000);
  const before = agents.map(cpuSeconds);
  await sleep(idleSeconds * 1_000);
  const used = agents.map((agent, index) => cpuSeconds(agent) - (before[index] ?? 0));
  const residentMiB = median(agents.map((agent) => agent.residentMiB()));
  await Promise.all(agents.map((agent) => agent.kill()));
  return { formedMs, residentMiB, idlePercent: (100 * median(used)) / idleSeconds };
}

async function waitForAllMembers({ rpc }: Agent): Promise<void> {
  await using client = await Client.connect({ address: rpc });
  for (;;) {
    const members = await client.members();
    if (members.filter(({ status }) => status === 'alive').length === size) return;
    await sleep(20);
  }
}
