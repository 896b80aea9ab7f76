import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { Agent, type CommandLine } from '../../test/harness/agents.ts';
import { type Benchmark, figureOf, interleave } from './figures.ts';

const size = 5;
const count = 10_000;
const payload = 'x'.repeat(400);

/** Covers a regular push/pull, which may still bring events. */
const limitMs = 40_000;

/** Sends 10,000 events at once through one of five agents, and counts what the others log. */
export const burst: Benchmark = async (implementations) => {
  const calm = await interleave(implementations, 3, (line) => measure(line, 0));
  const paused = await interleave(implementations, 3, (line) => measure(line, 3));
  return [
    figureOf(calm, 'burst of 10,000: the worst agent gets', '%', (each) => each.percent),
    figureOf(calm, 'burst of 10,000: until its last event', 's', (each) => each.seconds),
    figureOf(paused, 'the same, while 3 agents pause for 1 s', '%', (each) => each.percent),
    figureOf(paused, 'the same: until its last event', 's', (each) => each.seconds),
  ];
};

async function measure(line: CommandLine, pausedCount: number) {
  const flags = ['-log-level=info'];
  const sender = await Agent.start(line, { node: 'bench-1', flags });
  const others: Agent[] = [];
  for (let index = 2; index <= size; index += 1) {
    const node = `bench-${index}`;
    others.push(await Agent.start(line, { node, flags: [...flags, `-join=${sender.gossip}`] }));
  }
  await sleep(3_000); // Let join gossip settle.
  const client = await Client.connect({ address: sender.rpc });
  const paused = others.slice(0, pausedCount);

  const fromMs = performance.now();
  for (const agent of paused) agent.freeze();
  const sent = Array.from({ length: count }, () => client.event('burst', payload));
  if (pausedCount > 0) await sleep(1_000);
  for (const agent of paused) agent.thaw();
  let least = 0;
  let lastMs = fromMs;
  while (least < count && performance.now() - fromMs < limitMs) {
    await sleep(100);
    const now = Math.min(...others.map(receivedBy));
    if (now > least) lastMs = performance.now();
    least = now;
  }
  await Promise.all(sent);

  await client.close();
  await Promise.all([sender, ...others].map((agent) => agent.kill()));
  return { percent: (100 * least) / count, seconds: (lastMs - fromMs) / 1_000 };
}

function receivedBy({ process }: Agent): number {
  return process.stdout.split('Received event: user-event: burst').length - 1;
}
