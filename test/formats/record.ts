// Records what real agents store. See docs/internals/testing.md, "Samples of stored state".
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { prepare, root } from '../../tools/build/setup.mjs';
import { buildCommit } from '../../tools/release/released-commits.mjs';
import { SampleCluster } from './sample-cluster.ts';
import { stories, Terminal } from './stories.ts';

const [commit] = process.argv.slice(2);
const checkout = commit === undefined ? root : await buildCommit(commit);
if (commit === undefined) await prepare();
const dir = join(root, 'packages/handlers/test/formats/recorded', commit ?? 'current');
mkdirSync(dir, { recursive: true });

await Promise.all(Object.entries(stories).map(([name, story]) => record(name, story)));

async function record(name: string, story: (terminal: Terminal) => Promise<void>): Promise<void> {
  const cluster = await SampleCluster.create(checkout);
  const terminal = new Terminal(cluster);
  try {
    await story(terminal);
    for (const unused of ['source', 'spare', 'retired'])
      rmSync(cluster.path(unused), { recursive: true });
    cluster.save(join(dir, `${name}.jsonl`));
    writeFileSync(join(dir, `${name}.txt`), terminal.transcript);
    console.log(`Recorded ${join(dir, name)}.jsonl`);
  } catch (error) {
    console.error(`${cluster.log}\n${terminal.transcript}`);
    console.error(error);
    process.exitCode = 1;
  } finally {
    await cluster.remove();
  }
}
