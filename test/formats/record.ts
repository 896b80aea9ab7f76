// `npm run record:formats` records the samples of the current code. With a commit, it releases that
// commit. See docs/internals/testing.md, "Samples of stored state".
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { prepare, root } from '../../tools/build/setup.mjs';
import { digestOf, samplesDir } from '../../tools/lint/check-samples.mjs';
import { buildCommit, releases } from '../../tools/release/released-commits.mjs';
import { SampleCluster } from './sample-cluster.ts';
import { type Story, stories, Terminal } from './stories.ts';

const [revision] = process.argv.slice(2);
try {
  await (revision === undefined ? recordCurrent() : release(revision));
} catch (error) {
  console.error(`Error: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}

async function recordCurrent(): Promise<void> {
  await prepare();
  await record(root, join(samplesDir, 'current'));
}

async function release(revision: string): Promise<void> {
  const commit = git('rev-parse', '--verify', `${revision}^{commit}`).slice(0, 8);
  const { version } = JSON.parse(git('show', `${commit}:packages/cli/package.json`));
  const earlier = releases.findLast((each) => each.version === version);
  if (earlier !== undefined)
    throw new Error(
      `${commit} has the version ${version}, which was released as ${earlier.commit}; release a commit with a new version`,
    );
  const dir = join(samplesDir, commit);
  await record(await buildCommit(commit), dir);

  const list = join(root, 'tools/release/released-commits.mjs');
  const entry = `  {\n    commit: '${commit}',\n    version: '${version}',\n    samples: '${digestOf(dir)}',\n  },\n`;
  writeFileSync(list, readFileSync(list, 'utf8').replace(/^\]\);$/m, `${entry}]);`));
  console.log(`Added ${commit} to ${list}`);
}

/** Replaces `dir` with the samples of a built checkout, unless one of them fails. */
async function record(checkout: string, dir: string): Promise<void> {
  console.log('Recording, which takes a few minutes …');
  const draft = mkdtempSync(join(tmpdir(), 'tserf-recording-'));
  try {
    const fromSource = ['--import=./tools/run/ts-in-workers.mjs', '--conditions=@tserf/source'];
    const script = 'packages/handlers/test/formats/record.ts';
    execFileSync(process.execPath, [...fromSource, script, draft], { cwd: checkout });
    for (const [name, story] of Object.entries(stories))
      await play(story, checkout, join(draft, name));
    rmSync(dir, { recursive: true, force: true });
    cpSync(draft, dir, { recursive: true });
    console.log(`Recorded ${dir}`);
  } finally {
    rmSync(draft, { recursive: true });
  }
}

async function play(story: Story, checkout: string, basePath: string): Promise<void> {
  const cluster = await SampleCluster.create(checkout);
  const terminal = new Terminal(cluster);
  try {
    await story(terminal);
    for (const unused of ['source', 'spare', 'retired'])
      rmSync(cluster.path(unused), { recursive: true });
    cluster.save(`${basePath}.jsonl`);
    writeFileSync(`${basePath}.txt`, terminal.transcript);
  } catch (error) {
    console.error(`${cluster.log}\n${terminal.transcript}`);
    throw error;
  } finally {
    await cluster.remove();
  }
}

function git(...args: readonly string[]): string {
  return execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' });
}
