import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CommandLine } from '../../test/harness/agents.ts';
import { type Cost, costOf, DeployCluster } from './deploy-cluster.ts';
import type { Benchmark } from './figures.ts';

const nodes = 8;

/** Fewer than in the other benchmarks, because each takes about two minutes. */
const runs = 2;

/**
 * Deploys a `.tar.gz` of about 100 MB to eight nodes, and compares that with copying, hashing and
 * extracting it eight times.
 */
export const archive: Benchmark = async ({ tserf }) => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-bench-'));
  try {
    const path = await writeArchive(dir);
    const nodesDir = join(dir, 'nodes');
    const base: number[] = [];
    const own: number[] = [];
    for (let index = 0; index < runs; index += 1) {
      base.push((await withTar(path, nodesDir)).seconds);
      rmSync(nodesDir, { recursive: true });
      own.push((await withTserf(tserf, path, nodesDir)).seconds);
      rmSync(nodesDir, { recursive: true });
    }
    const what = `a 100 MB archive to ${nodes} nodes`;
    return [{ what, unit: 's', against: 'cp, sha256sum, tar', base, tserf: own }];
  } finally {
    rmSync(dir, { recursive: true });
  }
};

async function withTserf(line: CommandLine, path: string, dir: string): Promise<Cost> {
  await using cluster = await DeployCluster.start(line, dir, nodes);
  return await cluster.deploy('1', path);
}

/** Handles all nodes in parallel. Unlike tserf, this uses no network, and doesn't fsync. */
function withTar(path: string, dir: string): Promise<Cost> {
  mkdirSync(dir);
  const one = 'cp "$0" "$1.tgz" && sha256sum "$1.tgz" && mkdir "$1" && tar -xzf "$1.tgz" -C "$1"';
  const all = `seq ${nodes} | xargs -P ${nodes} -I@ sh -c '${one}' "$0" "$1/@"`;
  return costOf('sh', ['-c', all, path, dir]);
}

/** Packs 187 MB into 113 MB: 60 files that don't compress, like images, and 3,000 text files. */
async function writeArchive(dir: string): Promise<string> {
  const content = join(dir, 'content');
  const words = Array.from({ length: 4_096 }, () => randomBytes(4).toString('base64url'));
  const word = () => words[Math.floor(words.length * Math.random() ** 3)];
  for (let index = 0; index < 60; index += 1) {
    const part = join(content, `${index}`);
    mkdirSync(part, { recursive: true });
    writeFileSync(join(part, 'image'), randomBytes(1_000_000));
    for (let file = 0; file < 50; file += 1)
      writeFileSync(join(part, `${file}.js`), Array.from({ length: 6_000 }, word).join(' '));
  }
  const path = join(dir, 'release.tar.gz');
  await costOf('tar', ['-czf', path, '-C', content, '.']);
  rmSync(content, { recursive: true });
  return path;
}
