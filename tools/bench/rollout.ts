import { setTimeout as sleep } from 'node:timers/promises';
import {
  LargeCluster,
  largestMessageBytes,
  type Measurement,
  transferredEntries,
} from '../../test/harness/large-cluster.ts';
import type { Benchmark, Figure } from './figures.ts';
import { cpuSeconds, peakMiB } from './usage.ts';

const idleSeconds = 120;

type Result = Awaited<ReturnType<typeof measure>>;

/**
 * Measures a signed deploy, `status` and `history` with one real coordinator and simulated targets.
 * The baseline has a tenth as many targets.
 */
export const rollout: Benchmark = async (_, { members }) => {
  const fewer = Math.ceil(members / 10);
  const small = await measure(fewer);
  const large = await measure(members);
  const figure = (what: string, unit: string, pick: (result: Result) => number): Figure => ({
    what: `${members} members: ${what}`,
    unit,
    against: `${fewer} members:`,
    base: [pick(small)],
    tserf: [pick(large)],
  });
  const commands = ['deploy', 'status', 'history'] as const;
  return [
    ...commands.flatMap((name) => [
      figure(name, 's', (each) => each[name].seconds),
      figure(`${name}, coordinator's CPU time`, 's', (each) => each[name].cpuSeconds),
      figure(`${name}, queries per member`, '', (each) => each[name].queries / each.size),
      figure(`${name}, largest message`, 'kB', (each) => each[name].largestBytes / 1_000),
    ]),
    figure('transfers per history entry', '', ({ history }) => history.entries / history.lines),
    figure('traffic per history entry', 'B', ({ history }) => history.bytes / history.lines),
    figure('peak coordinator memory', 'MiB', (each) => each.peakResidentMiB),
    figure('idle, CPU with gossip', '%', (each) => each.idleCpuPercent),
  ];
};

async function measure(size: number) {
  const cluster = await LargeCluster.start(size);
  async function summary(command: () => Promise<Measurement>) {
    const before = cpuSeconds(cluster.coordinator);
    const measurement = await command();
    const { stdout, seconds, exchanges } = measurement;
    return {
      seconds,
      cpuSeconds: cpuSeconds(cluster.coordinator) - before,
      queries: exchanges.length,
      bytes: exchanges.reduce((sum, each) => sum + each.requestBytes + each.replyBytes, 0),
      largestBytes: largestMessageBytes(measurement),
      entries: transferredEntries(measurement),
      lines: stdout.trimEnd().split('\n').length,
    };
  }
  async function idleCpuPercent(): Promise<number> {
    const before = cpuSeconds(cluster.coordinator);
    await sleep(idleSeconds * 1_000);
    return (100 * (cpuSeconds(cluster.coordinator) - before)) / idleSeconds;
  }
  try {
    return {
      size,
      deploy: await summary(() => cluster.deploy('1.0')),
      status: await summary(() => cluster.run('deploy', 'status')),
      history: await summary(() => cluster.run('history')),
      peakResidentMiB: peakMiB(cluster.coordinator),
      idleCpuPercent: await idleCpuPercent(),
    };
  } finally {
    await cluster.close();
  }
}
