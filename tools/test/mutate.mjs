// `npm run mutate` tests the rollout simulation itself. It loads the engine with one deliberate fault at
// a time, and runs seeds until one finds that. Arguments select the faults whose names contain them.
import { once } from 'node:events';
import { registerHooks } from 'node:module';
import { availableParallelism } from 'node:os';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { install, root } from '../build/setup.mjs';

const seedLimit = 200;
const engineTests = new URL('../../packages/rollout/test/engine/', import.meta.url);

if (isMainThread) await tryAll(process.argv.slice(2));
else parentPort?.postMessage(await seedThatFinds(workerData));

async function tryAll(words) {
  install(root);
  const { mutations } = await import(new URL('mutations.ts', engineTests).href);
  const queue = mutations.filter(
    ({ name }) => words.length === 0 || words.some((word) => name.includes(word)),
  );
  if (queue.length === 0) throw new Error('no mutation has such a name');
  const counts = { found: 0, missed: 0 };
  const lanes = Array.from({ length: availableParallelism() }, async () => {
    for (let mutation = queue.shift(); mutation !== undefined; mutation = queue.shift()) {
      const execArgv = ['--conditions', '@tserf/source'];
      const worker = new Worker(new URL(import.meta.url), { workerData: mutation, execArgv });
      const [seed] = await once(worker, 'message');
      await worker.terminate();
      counts[seed === undefined ? 'missed' : 'found'] += 1;
      const outcome = seed === undefined ? `MISSED by ${seedLimit} seeds` : `found by seed ${seed}`;
      console.log(`${outcome}: ${mutation.name}`);
    }
  });
  await Promise.all(lanes);
  console.log(`${counts.found} found, ${counts.missed} missed`);
  process.exitCode = counts.missed > 0 ? 1 : 0;
}

async function seedThatFinds({ edits, violates }) {
  await import('../run/ts-in-workers.mjs');
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      const own = edits.filter(([file]) => new URL(`../../src/${file}`, engineTests).href === url);
      return own.length === 0
        ? loaded
        : { ...loaded, source: own.reduce(edited, `${loaded.source}`) };
    },
  });
  const { simulate } = await import(new URL('simulate.ts', engineTests).href);
  for (let seed = 1; seed <= seedLimit; seed += 1) {
    // A broken engine may keep a run from ending, so this reads the trace as it is written.
    const { promise: seen, resolve } = Promise.withResolvers();
    const tell = (line) => line.includes(`VIOLATION ${violates}:`) && resolve(true);
    const run = simulate(seed, tell).then(
      () => false,
      () => false,
    );
    if (await Promise.race([seen, run])) return seed;
  }
  return undefined;
}

function edited(source, [file, original, replacement]) {
  if (!source.includes(original)) throw new Error(`${file} no longer contains: ${original}`);
  return source.replaceAll(original, replacement);
}
