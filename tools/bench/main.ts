/**
 * Runs the real Serf and tserf in turn on the same work, and prints both figures and their ratio (tserf / Serf).
 * `npm run bench` runs all, and takes half an hour; `npm run bench -- start news` picks some. `--json` prints JSON, and
 * `--picture` draws `docs/images/performance.svg`. `SERF_NEWEST` names the Serf to compare with. It needs a build.
 * `--members` makes `rollout` smaller or larger, and `--deploys` does so for `memory`.
 */
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type CommandLine, call, tserf } from '../../test/harness/agents.ts';
import { endAll } from '../../test/harness/processes.ts';
import { serfBinaries } from '../components.mjs';
import { root } from '../setup.mjs';
import { chartOf } from './chart.ts';
import { cluster } from './cluster.ts';
import { deploy } from './deploy.ts';
import { exchange } from './exchange.ts';
import { type Benchmark, type Figure, textOf } from './figures.ts';
import { flood } from './flood.ts';
import { memory } from './memory.ts';
import { news } from './news.ts';
import { rollout } from './rollout.ts';
import { simulated } from './simulated.ts';
import { start } from './start.ts';

const benchmarks: Readonly<Record<string, Benchmark>> = {
  news,
  start,
  cluster,
  flood,
  exchange,
  deploy,
  rollout,
  memory,
  simulated,
};

const { values, positionals: wanted } = parseArgs({
  allowPositionals: true,
  options: {
    json: { type: 'boolean', default: false },
    picture: { type: 'boolean', default: false },
    members: { type: 'string', default: '2000' },
    deploys: { type: 'string', default: '500' },
  },
});
const newest = serfBinaries.findLast(({ path }) => path !== undefined);
if (!newest?.path) {
  console.error(`No Serf to compare with: ${serfBinaries[1].remedy}`);
  process.exit(1);
}
const serf: CommandLine = { kind: 'serf', command: newest.path, before: [] };
const unknown = wanted.find((name) => !Object.hasOwn(benchmarks, name));
if (unknown !== undefined) {
  const names = Object.keys(benchmarks).join(', ');
  console.error(`No benchmark is called '${unknown}'. There are: ${names}`);
  process.exit(1);
}

const [serfVersion] = (await call(serf, 'version')).stdout.split('\n');
const conditions = `tserf on Node ${process.version}, Serf ${serfVersion}, ${availableParallelism()} cores`;
const sizes = { members: Number(values.members), deploys: Number(values.deploys) };
const figures: Figure[] = [];
if (!values.json) console.log(`${conditions}; ratio is tserf / Serf\n`);
try {
  for (const [name, benchmark] of Object.entries(benchmarks)) {
    if (wanted.length > 0 && !wanted.includes(name)) continue;
    const measured = await benchmark({ serf, tserf }, sizes);
    figures.push(...measured);
    if (!values.json) console.log(measured.map(textOf).join('\n'));
  }
} finally {
  await endAll();
}
if (values.json) console.log(JSON.stringify({ conditions, figures }, null, 2));
if (values.picture) {
  const caption = `What tserf needs, compared with Serf (${conditions})`;
  const withSerf = figures.filter(({ against }) => against === undefined);
  writeFileSync(join(root, 'docs', 'images', 'performance.svg'), chartOf(withSerf, caption));
}
