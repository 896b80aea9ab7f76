import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { Agent, type CommandLine } from '../../test/harness/agents.ts';
import { serviceEnvironment } from './deploy-cluster.ts';
import { EventCounter } from './event-counter.ts';
import { type Benchmark, figureOf, interleave } from './figures.ts';
import type { Flood, FloodResult } from './sender.ts';
import { cpuSeconds, peakMiB } from './usage.ts';

/** Floods one agent with messages to measure CPU time per message and behavior under overload. */
export const flood: Benchmark = async (implementations) => {
  const run = (runs: number, load: Load) =>
    interleave(implementations, runs, (line) => measure(line, load));
  const pings = await run(5, { kind: 'ping', perSecond: 10_000, seconds: 5 });
  const events = await run(5, { kind: 'event', perSecond: 10_000, seconds: 5 });
  const many = await run(3, { kind: 'event', perSecond: 60_000, seconds: 10 });
  return [
    figureOf(pings, 'CPU per ping at 10,000/s', 'µs', (each) => each.cpuMicros),
    figureOf(events, 'CPU per event at 10,000/s', 'µs', (each) => each.cpuMicros),
    figureOf(many, '60,000 events/s: delivered', '%', (each) => each.donePercent),
    figureOf(many, '60,000 events/s: CPU per event', 'µs', (each) => each.cpuMicros),
    figureOf(many, '60,000 events/s: peak memory', 'MiB', (each) => each.peakMiB),
    figureOf(many, '60,000 events/s: memory 15 s later', 'MiB', (each) => each.laterMiB),
  ];
};

/**
 * Lets the JIT warm up. Agents run for days, so this period is excluded from CPU time, but not from
 * memory.
 */
const warmUpSeconds = 5;

type Load = Omit<Flood, 'port' | 'before'>;

async function measure(line: CommandLine, load: Load) {
  const agent = await Agent.start(line, {
    node: 'bench',
    flags: ['-log-level=info'],
    environment: serviceEnvironment,
  });
  const counter = await EventCounter.open(agent.rpc);
  await sleep(500);
  const port = Number(agent.gossip.split(':')[1]);
  let before = 0;
  if (load.perSecond <= 10_000) {
    before = (await send({ ...load, port, seconds: warmUpSeconds, before })).sent;
    await counter.quiet();
  }
  const eventsBefore = counter.count;
  const cpuBefore = cpuSeconds(agent);
  const { sent, answered } = await send({ ...load, port, before });
  await counter.quiet();
  const cpu = cpuSeconds(agent) - cpuBefore;
  const done = load.kind === 'ping' ? answered : counter.count - eventsBefore;
  const most = peakMiB(agent);
  if (load.perSecond > 10_000) await sleep(15_000);
  const laterMiB = agent.residentMiB();
  counter.close();
  await agent.kill();
  return {
    cpuMicros: (1e6 * cpu) / done,
    donePercent: (100 * done) / sent,
    peakMiB: most,
    laterMiB,
  };
}

async function send(flood: Flood): Promise<FloodResult> {
  const worker = new Worker(new URL('./sender.ts', import.meta.url), { workerData: flood });
  const [result] = await once(worker, 'message');
  return result;
}
