// `npm run simulate -- --seeds=1000` runs randomized scenarios on all cores. `--from=1` sets the
// first seed. By default, it is derived from the commit hash, so that each commit covers different
// seeds. `--rollouts` simulates deploys instead of clusters, and adding `--story` prints a full
// trace of the first seed.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { install, prepare, root } from '../build/setup.mjs';

if (isMainThread) await runAll();
else if (workerData.tracedSeed !== undefined) await printTrace(workerData.tracedSeed);
else await runWorker();

async function runAll() {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string' },
      from: { type: 'string' },
      rollouts: { type: 'boolean', default: false },
      story: { type: 'boolean', default: false },
    },
  });
  const commit = execFileSync('git', ['rev-parse', '--short=7', 'HEAD'], { encoding: 'utf8' });
  const first = Number(values.from ?? Number.parseInt(commit, 16));
  const count = Number(values.seeds ?? 100);
  if (values.rollouts) install(root);
  else await prepare();
  // The engine and the deploy plugin must share their error classes, so both run from source.
  const execArgv = values.rollouts ? ['--conditions', '@tserf/source'] : [];
  const startWorker = (workerData) =>
    new Worker(new URL(import.meta.url), { workerData, execArgv });
  if (values.rollouts && values.story) {
    [process.exitCode] = await once(startWorker({ tracedSeed: first }), 'exit');
    return;
  }
  console.log(`Running ${count} seeds, starting at ${first} …`);

  let next = first;
  let finished = 0;
  const failed = [];
  const startMs = performance.now();
  const progress = setInterval(() => {
    if (finished === 0) return;
    const minutes = Math.ceil(
      (((performance.now() - startMs) / finished) * (count - finished)) / 60_000,
    );
    console.log(`${finished} of ${count} done, ${failed.length} failed, about ${minutes} min left`);
  }, 15_000);
  const workers = Array.from({ length: availableParallelism() }, async () => {
    const worker = startWorker(values);
    worker.on('message', ({ seed, failure }) => {
      if (seed !== undefined) finished += 1;
      if (failure !== undefined) {
        failed.push(seed);
        console.log(`${failure}\n`);
      }
      worker.postMessage(next < first + count ? next : undefined);
      next += 1;
    });
    await new Promise((resolve, reject) => worker.on('error', reject).on('exit', resolve));
  });
  await Promise.all(workers);
  clearInterval(progress);
  console.log(`${count - failed.length} passed, ${failed.length} failed ${failed.join(' ')}`);
  process.exitCode = failed.length > 0 ? 1 : 0;
}

async function runWorker() {
  const failureOf = workerData.rollouts ? await rollouts() : await clusters();
  parentPort?.on('message', async (seed) => {
    if (seed === undefined) process.exit();
    parentPort?.postMessage({ seed, failure: await failureOf(seed) });
  });
  parentPort?.postMessage({});
}

async function clusters() {
  const { describeFailure, randomScenario, simulate } = await import('@tserf/simulator');
  return (seed) => {
    const result = simulate(randomScenario(seed), seed);
    const hasPassed = result.violations.length === 0 && result.agreedAfterMs !== undefined;
    return hasPassed ? undefined : describeFailure(result);
  };
}

async function rollouts() {
  const simulate = await loadRolloutSimulation();
  return async (seed) => {
    const { violations } = await simulate(seed).catch((error) => ({
      violations: { 'the simulation throws': error.stack },
    }));
    const lines = Object.entries(violations).map(
      ([invariant, detail]) => `  ${invariant}: ${detail}`,
    );
    const replay = `npm run simulate -- --rollouts --story --from=${seed}`;
    return lines.length === 0 ? undefined : [`seed ${seed} (${replay})`, ...lines].join('\n');
  };
}

/** Prints a full trace of the rollout simulation for one seed. */
async function printTrace(seed) {
  const { violations } = await (await loadRolloutSimulation())(seed, console.log);
  process.exitCode = Object.keys(violations).length > 0 ? 1 : 0;
}

async function loadRolloutSimulation() {
  await import('../run/ts-in-workers.mjs');
  return (await import('../../packages/rollout/test/engine/simulate.ts')).simulate;
}
