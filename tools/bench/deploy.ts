import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from '@tserf/client';
import { kind } from '../../packages/handlers/src/deploy/protocol.ts';
import { Agent, type CommandLine } from '../../test/harness/agents.ts';
import { run } from '../../test/harness/processes.ts';
import type { Benchmark } from './figures.ts';
import { peakMiB } from './usage.ts';

const nodes = 8;
const runs = 5;
/** The questions share two cores with the deploy. Asking every 20 ms would prolong it by seconds. */
const askEveryMs = 200;

/** A release of 100 MB for eight nodes with encryption, compared with copying, hashing and unpacking it eight times, two at a time. */
export const deploy: Benchmark = async ({ tserf }) => {
  const folder = mkdtempSync(join(tmpdir(), 'tserf-bench-'));
  try {
    const archive = await packRelease(folder);
    const copies: number[] = [];
    const results: Awaited<ReturnType<typeof measure>>[] = [];
    for (let index = 0; index < runs; index += 1) {
      // Otherwise the kernel writes the files of one measurement to the disk during the next one.
      await succeed('sync', []);
      copies.push(await copyEightTimes(archive, join(folder, 'copies')));
      await succeed('sync', []);
      results.push(await measure(tserf, archive, join(folder, 'nodes')));
    }
    const figure = (
      what: string,
      unit: string,
      against: string,
      base: number[],
      own: number[],
    ) => ({
      what,
      unit,
      against,
      base,
      tserf: own,
    });
    return [
      figure(
        `deploy 100 MB to ${nodes} nodes`,
        's',
        'cp, sha256sum, tar',
        copies,
        results.map(({ seconds }) => seconds),
      ),
      figure(
        'most memory of an agent meanwhile',
        'MiB',
        'idle',
        results.map(({ idleMiB }) => idleMiB),
        results.map(({ mostMiB }) => mostMiB),
      ),
      figure(
        'sent by the first node',
        'MB',
        'one copy',
        results.map(() => statSync(archive).size / 1e6),
        results.map(({ sentMB }) => sentMB),
      ),
      figure(
        'slowest answer of its plugin meanwhile',
        'ms',
        'idle',
        results.map(({ idleMs }) => idleMs),
        results.map(({ slowestMs }) => slowestMs),
      ),
    ];
  } finally {
    rmSync(folder, { recursive: true });
  }
};

/** Half of a release does not get smaller, such as images. The rest is text in many files. */
async function packRelease(folder: string): Promise<string> {
  const content = join(folder, 'content');
  const words = Array.from({ length: 4_096 }, () => randomBytes(4).toString('base64url'));
  const word = () => words[Math.floor(words.length * Math.random() ** 3)];
  for (let index = 0; index < 60; index += 1) {
    const part = join(content, String(index));
    mkdirSync(part, { recursive: true });
    writeFileSync(join(part, 'image'), randomBytes(1_000_000));
    for (let file = 0; file < 50; file += 1)
      writeFileSync(join(part, `${file}.js`), Array.from({ length: 6_000 }, word).join(' '));
  }
  const archive = join(folder, 'release.tar.gz');
  await succeed('tar', ['-czf', archive, '-C', content, '.']);
  return archive;
}

/** Resolves to the duration in seconds. */
async function copyEightTimes(archive: string, folder: string): Promise<number> {
  mkdirSync(folder);
  const one = 'cp $0 $1.tgz && sha256sum $1.tgz && mkdir $1 && tar -xzf $1.tgz -C $1';
  const all = `seq ${nodes} | xargs -P 2 -I@ sh -c '${one}' ${archive} ${folder}/@`;
  const seconds = await succeed('sh', ['-c', all]);
  rmSync(folder, { recursive: true });
  return seconds;
}

async function measure(line: CommandLine, archive: string, folder: string) {
  const agents: Agent[] = [];
  const key = randomBytes(32).toString('base64');
  for (let index = 1; index <= nodes; index += 1) {
    const node = `bench-${index}`;
    mkdirSync(join(folder, node), { recursive: true });
    const config = join(folder, `${node}.json`);
    const apps = { shop: { dir: join(folder, node, 'shop') } };
    const settings = {
      data_dir: join(folder, node),
      encrypt_key: key,
      retry_join: agents.slice(0, 1).map(({ gossip }) => gossip),
      handlers: [{ use: '@tserf/handlers/deploy', with: { apps, unsigned: true } }],
    };
    writeFileSync(config, JSON.stringify(settings));
    // As on real servers, each member has an address of its own, and does not log each request.
    const flags = [`-config-file=${config}`, '-log-level=info'];
    agents.push(await Agent.start(line, { node, host: `127.0.0.${index}`, flags }));
  }
  const [first] = agents as [Agent];
  while ((await first.members()).length < nodes) await sleep(100);
  await sleep(5_000);
  const idleMiB = Math.max(...agents.map((agent) => agent.residentMiB()));
  const idleMs = await slowestAnswer(first, sleep(5_000));
  const release = ['deploy', 'shop', '1.0', `-artifact=${archive}`, '-canary=0', '-batch=100%'];
  const deployed = succeed(line.command, [...line.before, ...release, `-rpc-addr=${first.rpc}`]);
  const slowestMs = await slowestAnswer(first, deployed);
  const mostMiB = Math.max(...agents.map(peakMiB));
  const sentMB = await sentChunks(first);
  await Promise.all(agents.map((agent) => agent.kill()));
  rmSync(folder, { recursive: true });
  return { seconds: await deployed, idleMiB, mostMiB, sentMB, idleMs, slowestMs };
}

/** A chunk has one megabyte. */
async function sentChunks({ rpc }: Agent): Promise<number> {
  await using client = await Client.connect({ address: rpc });
  const [handler] = await client.handlers();
  return handler?.counters['sent_chunks'] ?? Number.NaN;
}

/** Asks the plugin of an agent again and again until `end`, and resolves to the longest wait in milliseconds. */
async function slowestAnswer({ rpc }: Agent, end: Promise<unknown>): Promise<number> {
  await using client = await Client.connect({ address: rpc });
  let isOver = false;
  const over = end.finally(() => {
    isOver = true;
  });
  let slowestMs = 0;
  while (!isOver) {
    const fromMs = performance.now();
    await client.call(kind.protocol.requests.signing, { resource: 'shop' });
    slowestMs = Math.max(slowestMs, performance.now() - fromMs);
    await sleep(askEveryMs);
  }
  await over;
  return slowestMs;
}

/** Runs a command, and resolves to its duration in seconds. */
async function succeed(command: string, args: readonly string[]): Promise<number> {
  const fromMs = performance.now();
  const { code, stdout, stderr } = await run(command, args);
  if (code !== 0) throw new Error(`${command} ${args.join(' ')} failed: ${stdout}${stderr}`);
  return (performance.now() - fromMs) / 1_000;
}
