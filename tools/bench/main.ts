/**
 * Runs Serf and tserf alternately on the same workloads, and prints both results and their ratio
 * (tserf / Serf). Requires a build.
 *
 * `npm run bench` runs all benchmarks, which takes about two hours. `npm run bench -- start
 * propagation` runs the named ones. `crash`, `restart` and `network` need root and nftables.
 * `request` compares tserf with NATS, Moleculer and HTTPS instead, and needs `nats-server`.
 *
 * - `--json` prints JSON.
 * - `--picture` writes `docs/images/performance.svg`.
 * - `--members` sets the cluster size for `rollout`.
 * - `--deploys` sets the number of deploys for `memory`.
 * - `--apps` sets the number of apps for `idle`.
 * - `--agents` sets the cluster size for `network`, from 8 to 250.
 * - `--experiments` selects experiments of `network`, as in `--experiments=output-loss,partition`.
 * - `SERF_NEWEST` selects the Serf binary to compare against.
 */
import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type CommandLine, call, tserf } from '../../test/harness/agents.ts';
import { killAll } from '../../test/harness/processes.ts';
import { root } from '../build/setup.mjs';
import { serfBinaries } from '../test/components.mjs';
import { needs, programs } from '../test/needs.mjs';
import { growth, idle } from './apps.ts';
import { archive } from './archive.ts';
import { burst } from './burst.ts';
import { chartOf } from './chart.ts';
import { cluster } from './cluster.ts';
import { commands } from './commands.ts';
import { crash } from './crash.ts';
import { dependencies } from './dependencies.ts';
import { deploy } from './deploy.ts';
import { everyday } from './everyday.ts';
import { exchange } from './exchange.ts';
import { type Benchmark, type Figure, hasRatio, textOf } from './figures.ts';
import { flood } from './flood.ts';
import { memory } from './memory.ts';
import { experimentNames, network } from './network.ts';
import { propagation } from './propagation.ts';
import { needsNatsServer, request } from './request.ts';
import { restart } from './restart.ts';
import { rollout } from './rollout.ts';
import { run } from './run.ts';
import { simulated } from './simulated.ts';
import { start } from './start.ts';

const benchmarks: Readonly<Record<string, Benchmark>> = {
  propagation,
  start,
  commands,
  cluster,
  flood,
  burst,
  exchange,
  request,
  crash,
  restart,
  network,
  deploy,
  archive,
  everyday,
  dependencies,
  idle,
  growth,
  run,
  rollout,
  memory,
  simulated,
};

/** Checks for the software that a benchmark needs besides Serf. */
const prerequisites: Readonly<Record<string, () => string | undefined>> = {
  request: () => programs({ openssl: 'openssl' }) ?? needsNatsServer(),
  crash: needs.lan,
  restart: needs.lan,
  network: needs.lan,
  deploy: () => programs({ rsync: 'rsync' }) ?? needs.sshd(),
  everyday: needs['debian-servers'],
  dependencies: needs['debian-servers'],
  idle: needs['debian-servers'],
  growth: needs['debian-servers'],
  run: needs['debian-servers'],
};

const { values, positionals: wanted } = parseArgs({
  allowPositionals: true,
  options: {
    json: { type: 'boolean', default: false },
    picture: { type: 'boolean', default: false },
    members: { type: 'string', default: '2000' },
    deploys: { type: 'string', default: '500' },
    apps: { type: 'string', default: '10' },
    agents: { type: 'string', default: '40' },
    experiments: { type: 'string', default: experimentNames.join(',') },
  },
});
const newest = serfBinaries.findLast(({ path }) => path !== undefined);
if (!newest?.path) {
  console.error(`No Serf binary to compare against: ${serfBinaries[1].remedy}`);
  process.exit(1);
}
const serf: CommandLine = { kind: 'serf', command: newest.path, before: [] };
const unknown = wanted.find((name) => !Object.hasOwn(benchmarks, name));
if (unknown !== undefined) {
  const names = Object.keys(benchmarks).join(', ');
  console.error(`Unknown benchmark '${unknown}'. Available benchmarks: ${names}`);
  process.exit(1);
}
const options = {
  members: Number(values.members),
  deploys: Number(values.deploys),
  apps: Number(values.apps),
  agents: Number(values.agents),
  experiments: values.experiments.split(','),
};
const unknownExperiment = options.experiments.find((name) => !experimentNames.includes(name));
if (unknownExperiment !== undefined) {
  const names = experimentNames.join(', ');
  console.error(`Unknown experiment '${unknownExperiment}'. Available experiments: ${names}`);
  process.exit(1);
}
if (!(options.agents >= 8 && options.agents <= 250)) {
  console.error(`--agents must be from 8 to 250, got '${values.agents}'`);
  process.exit(1);
}
const selected = Object.entries(benchmarks).filter(
  ([name]) => wanted.length === 0 || wanted.includes(name),
);
const unmet = selected.flatMap(([name]) => {
  const remedy = prerequisites[name]?.();
  return remedy === undefined ? [] : [`Cannot run the benchmark '${name}': ${remedy}`];
});
if (unmet.length > 0) {
  console.error(unmet.join('\n'));
  process.exit(1);
}

const [serfVersion] = (await call(serf, 'version')).stdout.split('\n');
const conditions = `tserf on Node ${process.version}, Serf ${serfVersion}, ${availableParallelism()} cores`;
const figures: Figure[] = [];
if (!values.json) console.log(`${conditions}; ratio is tserf / Serf\n`);
try {
  for (const [, benchmark] of selected) {
    const measured = await benchmark({ serf, tserf }, options);
    figures.push(...measured);
    if (!values.json) console.log(measured.map(textOf).join('\n'));
  }
} finally {
  await killAll();
}
if (values.json) console.log(JSON.stringify({ conditions, figures }, null, 2));
if (values.picture) {
  const caption = `tserf relative to Serf (${conditions})`;
  const withSerf = figures.filter((figure) => figure.against === undefined && hasRatio(figure));
  writeFileSync(join(root, 'docs', 'images', 'performance.svg'), chartOf(withSerf, caption));
}
