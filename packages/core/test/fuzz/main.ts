/**
 * `npm run fuzz` feeds random and corrupt input to every decoder and to whole nodes for a minute.
 *
 * `-- --seconds=600`, `--inputs=10000000` and `--target=stream` adjust the run. `--seed=1` repeats
 * a run, and `--replay=FILE` replays a finding. `--save` adds inputs with new effects to the corpus
 * that later runs and the tests start from.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process, { exit, resourceUsage } from 'node:process';
import { parseArgs } from 'node:util';
import { fromText, readCorpus, toText, writeCorpus } from './corpus.js';
import { type Finding, fuzz, problemOf } from './fuzz.js';
import { type Target, targets } from './targets.js';

/** A finding as it is saved for replay. */
interface SavedFinding {
  readonly target: string;
  readonly problem: string;
  readonly inputs: readonly string[];
}

/**
 * The process's memory limit. It exceeds what the largest input needs, including garbage that
 * hasn't been collected yet.
 */
const memoryLimitMiB = 1_024;

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '60' },
    inputs: { type: 'string' },
    target: { type: 'string' },
    seed: { type: 'string' },
    replay: { type: 'string' },
    save: { type: 'boolean', default: false },
  },
});

if (values.replay !== undefined) await replay(values.replay);
else await fuzzAll();

async function fuzzAll(): Promise<void> {
  const chosen = values.target === undefined ? targets : [targetCalled(values.target)];
  const seed = Number(values.seed ?? Date.now() % 1_000_000);
  const inputs = Math.ceil(Number(values.inputs ?? Number.POSITIVE_INFINITY) / chosen.length);
  const forMs = (Number(values.seconds) * 1_000) / chosen.length;
  const corpus = readCorpus();
  console.log(`seed ${seed}`);
  for (const target of chosen) {
    const startMs = performance.now();
    const result = await fuzz(target, {
      seed,
      inputs,
      isOver: () => values.inputs === undefined && performance.now() - startMs > forMs,
      corpus: corpus.get(target.name) ?? [],
    });
    const perSecond = (1_000 * result.inputs) / (performance.now() - startMs);
    const counts = [
      `${result.inputs} inputs`.padStart(16),
      `${Math.round(perSecond)}/s`.padStart(10),
      `${result.corpus.length} effects`.padStart(12),
    ];
    console.log(target.name.padEnd(20) + counts.join(''));
    corpus.set(target.name, [...result.corpus]);
    if (result.finding !== undefined) keep(target, result.finding);
  }
  if (values.save) writeCorpus(corpus);
  checkMemory();
}

function keep(target: Target, { problem, inputs }: Finding): void {
  const kept: SavedFinding = { target: target.name, problem, inputs: inputs.map(toText) };
  mkdirSync('tmp', { recursive: true });
  const path = join('tmp', `fuzz-${target.name}.json`);
  writeFileSync(path, `${JSON.stringify(kept, null, 1)}\n`);
  console.log(`${problem}\nReplay: npm run fuzz -- --replay=${path}`);
  process.exitCode = 1;
}

function checkMemory(): void {
  const mostMiB = Math.round(resourceUsage().maxRSS / 1_024);
  console.log(`The process used up to ${mostMiB} MiB of memory.`);
  if (mostMiB <= memoryLimitMiB) return;
  console.log(`That is more than ${memoryLimitMiB} MiB: some input stays in memory.`);
  process.exitCode = 1;
}

async function replay(path: string): Promise<void> {
  const kept: SavedFinding = JSON.parse(readFileSync(path, 'utf8'));
  const problem = await problemOf(targetCalled(kept.target), kept.inputs.map(fromText));
  console.log(problem ?? 'The problem does not occur any more.');
  process.exitCode = problem === undefined ? 0 : 1;
}

function targetCalled(name: string): Target {
  const target = targets.find((each) => each.name === name);
  if (target !== undefined) return target;
  const names = targets.map((each) => each.name).join(', ');
  console.error(`No target is called '${name}'. There are: ${names}`);
  return exit(2);
}
