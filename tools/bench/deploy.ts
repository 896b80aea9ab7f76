import { randomBytes } from 'node:crypto';
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { CommandLine } from '../../test/harness/agents.ts';
import { startSshd } from '../../test/harness/sshd.ts';
import { type Cost, costOf, DeployCluster } from './deploy-cluster.ts';
import type { Benchmark, Figure } from './figures.ts';
import { peakMiB } from './usage.ts';

const nodes = 4;
const runs = 5;
const appFiles = 15_000;
const largeFileMegabytes = 200;

/** How long an agent takes to end its idle threads and collect its garbage. */
const settleSeconds = 30;

/** Packages with larger files are native build tools, which an app wouldn't ship. */
const fileLimitBytes = 3_000_000;

interface Sources {
  readonly app: string;
  readonly large: string;
}

type Costs = Readonly<Record<'first' | 'second' | 'large', Cost>>;

/**
 * Compares tserf with rsync over SSH on four nodes. Deploys a 15,000-file app, then a one-line
 * change, then a single large file.
 */
export const deploy: Benchmark = async ({ tserf }) => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-bench-'));
  try {
    const sources = { app: writeApp(join(dir, 'app')), large: writeLargeFile(join(dir, 'large')) };
    const { port, key } = await startSshd(dir);
    const ssh = `ssh -F none -p ${port} -i ${key} -o StrictHostKeyChecking=no -o UserKnownHostsFile=${dir}/known_hosts`;
    const base: Costs[] = [];
    const own: Awaited<ReturnType<typeof withTserf>>[] = [];
    for (let index = 0; index < runs; index += 1) {
      base.push(await withRsync(ssh, sources, join(dir, 'nodes')));
      rmSync(join(dir, 'nodes'), { recursive: true });
      own.push(await withTserf(tserf, sources, join(dir, 'nodes')));
      rmSync(join(dir, 'nodes'), { recursive: true });
    }
    const againstRsync = (what: string, release: keyof Costs, measure: keyof Cost): Figure => ({
      what,
      unit: measure === 'seconds' ? 's' : 'MB',
      against: 'rsync',
      base: base.map((costs) => costs[release][measure]),
      tserf: own.map((costs) => costs[release][measure]),
    });
    return [
      againstRsync(`first release to ${nodes} nodes`, 'first', 'seconds'),
      againstRsync('first release, traffic', 'first', 'megabytes'),
      againstRsync('second release, with one file changed', 'second', 'seconds'),
      againstRsync('second release, traffic', 'second', 'megabytes'),
      againstRsync(`one ${largeFileMegabytes} MB file`, 'large', 'seconds'),
      {
        what: "a typical agent's peak memory during deploys",
        unit: 'MiB',
        against: 'idle',
        base: own.map(({ idleMiB }) => idleMiB),
        tserf: own.map(({ peakResidentMiB }) => peakResidentMiB),
      },
      {
        what: `a typical agent's memory ${settleSeconds} s after them`,
        unit: 'MiB',
        against: 'idle',
        base: own.map(({ idleMiB }) => idleMiB),
        tserf: own.map(({ laterMiB }) => laterMiB),
      },
      {
        what: 'peak plugin latency during deploys',
        unit: 'ms',
        against: 'idle',
        base: own.map(({ idleMs }) => idleMs),
        tserf: own.map(({ slowestMs }) => slowestMs),
      },
    ];
  } finally {
    rmSync(dir, { recursive: true });
  }
};

async function withTserf(line: CommandLine, sources: Sources, dir: string) {
  await using cluster = await DeployCluster.start(line, dir, nodes);
  async function settledMiB(): Promise<number> {
    await sleep(settleSeconds * 1_000);
    return Math.max(...cluster.agents.map((agent) => agent.residentMiB()));
  }
  const idleMiB = await settledMiB();
  const idleMs = await cluster.peakLatency(sleep(3_000));
  const deployed = deployAll(sources, (version, source) => cluster.deploy(version, source));
  const slowestMs = await cluster.peakLatency(deployed);
  const peakResidentMiB = Math.max(...cluster.agents.map(peakMiB));
  const laterMiB = await settledMiB();
  return { ...(await deployed), idleMiB, peakResidentMiB, laterMiB, idleMs, slowestMs };
}

/**
 * Syncs all nodes in parallel. Unlike tserf, rsync hard-links unchanged files instead of copying
 * them, and doesn't fsync.
 */
function withRsync(ssh: string, sources: Sources, dir: string): Promise<Costs> {
  for (let node = 1; node <= nodes; node += 1) mkdirSync(join(dir, `${node}`), { recursive: true });
  return deployAll(sources, (version, source) => {
    const previous = version === '1' ? [] : [`--link-dest=../${Number(version) - 1}`];
    const rsync = ['rsync', '-az', ...previous, '-e', ssh, `${source}/`];
    const script = `seq ${nodes} | xargs -P ${nodes} -I@ "$@" 127.0.0.1:${dir}/@/${version}`;
    return costOf('sh', ['-c', script, 'sh', ...rsync]);
  });
}

async function deployAll(
  { app, large }: Sources,
  deployOne: (version: string, source: string) => Promise<Cost>,
): Promise<Costs> {
  const first = await deployOne('1', app);
  // Wait until tserf's idle worker threads have exited, because real servers are idle between
  // releases.
  await sleep(12_000);
  appendFileSync(join(app, 'server.js'), '// One more line.\n');
  const second = await deployOne('2', app);
  return { first, second, large: await deployOne('3', large) };
}

/** Builds an app of up to 15,000 files from this repository's real dependencies. */
export function writeApp(dir: string): string {
  const modules = fileURLToPath(new URL('../../node_modules', import.meta.url));
  let count = 0;
  for (const name of readdirSync(modules).filter((each) => !/^(\.|@?tserf)/.test(each))) {
    const entries = readdirSync(join(modules, name), { recursive: true, withFileTypes: true });
    const files = entries.filter((entry) => entry.isFile());
    const isLarge = files.some(
      (file) => statSync(join(file.parentPath, file.name)).size > fileLimitBytes,
    );
    if (isLarge || count + files.length > appFiles) continue;
    if (entries.some((entry) => entry.isSymbolicLink())) continue;
    cpSync(join(modules, name), join(dir, 'node_modules', name), { recursive: true });
    count += files.length;
  }
  writeFileSync(join(dir, 'server.js'), "console.log('shop');\n");
  return dir;
}

function writeLargeFile(dir: string): string {
  mkdirSync(dir);
  for (let count = 0; count < largeFileMegabytes; count += 1)
    appendFileSync(join(dir, 'model.bin'), randomBytes(1_000_000));
  return dir;
}
