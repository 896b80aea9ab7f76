/**
 * `npm run observe` runs random commands and faults against three servers behind HAProxy for 30
 * minutes, and stops as soon as tserf says something that visitors contradict. Requires a build.
 *
 * `-- --seconds=300 --seed=1` sets the duration and the random seed. A seed repeats the choices,
 * but not the timing of real processes. Several runs can share a machine.
 * `--layout=caddy` uses three Debian servers in Docker with Caddy, and `--layout=one-server` one.
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { RandomSource } from '@tserf/simulator';
import { remediesFor } from '../../../tools/test/needs.mjs';
import { killAll } from '../../harness/processes.ts';
import { harmlessEpisodes } from './checks/harm.ts';
import { longOutages } from './checks/status.ts';
import type { Episode } from './episode.ts';
import { layoutNamed } from './layouts.ts';
import { modelOf } from './model.ts';
import { Observer } from './observer.ts';
import { randomOutage } from './random-episode.ts';
import { episodeText, storyOf } from './story.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '1800' },
    seed: { type: 'string' },
    layout: { type: 'string', default: 'haproxy' },
  },
});
const seed = Number(values.seed ?? Date.now() % 1_000_000);
const durationMs = Number(values.seconds) * 1_000;
if (!Number.isInteger(seed) || !(durationMs > 0))
  throw new Error('--seed and --seconds take numbers');

const layout = layoutNamed(values.layout);
const [remedy] = remediesFor(layout.needs);
if (remedy !== undefined) throw new Error(`This layout needs more software: ${remedy}`);
const observer = new Observer(layout.createSite());
const { timeline } = observer;
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void exit(1));
console.log(`Observing for ${values.seconds} s, seed ${seed}`);
try {
  await observer.start();
  await playRandomly(new RandomSource(seed));
  checkCoverage();
  console.log('Visitors saw what tserf reported.');
  await exit(0);
} catch (error) {
  reportFailure(error);
  await exit(1);
}

async function playRandomly(random: RandomSource): Promise<void> {
  const endMs = Date.now() + durationMs;
  // Each episode has its own generator, so that one different outcome doesn't derail a replay.
  for (let index = 1; Date.now() < endMs; index += 1)
    await play(layout.randomEpisode(random.fork(index), modelOf(timeline), `v${index}`));
  if (modelOf(timeline).isStopped)
    await play({ command: { type: 'deploy', version: 'last', starts: true } });
  // Long outages are rare, because they take up so much of a run.
  if (longOutages(timeline).length === 0) await play(randomOutage(random, modelOf(timeline)));
}

async function play(episode: Episode): Promise<void> {
  const violations = await observer.play(episode);
  for (const played of timeline.episodes.slice(-1)) console.log(episodeText(played));
  if (violations.length > 0) throw new Error(violations.join('\n'));
}

/** A run proves nothing unless each check had something to judge. */
function checkCoverage(): void {
  const rollouts = timeline.episodes.slice(1).filter(({ output }) => output?.result);
  const exercised = Object.entries({
    'successful rollouts': rollouts.filter(({ output }) => output?.exitCode === 0),
    'failed rollouts': rollouts.filter(({ output }) => output?.exitCode !== 0),
    'rollouts with a fault': rollouts.filter(({ fault }) => fault),
    'rollouts that had to be harmless': harmlessEpisodes(timeline).filter((each) =>
      rollouts.includes(each),
    ),
    'long outages': longOutages(timeline),
    'answered requests': timeline.visits.filter(({ answer }) => answer),
  });
  for (const [name, { length }] of exercised) console.log(`${name}: ${length}`);
  const missing = exercised.filter(([, { length }]) => length === 0).map(([name]) => name);
  if (missing.length > 0)
    throw new Error(`The run had no ${missing.join(', and no ')}. Was it too short?`);
}

function reportFailure(error: unknown): void {
  const dir = mkdtempSync(join(tmpdir(), `tserf-observer-${seed}-`));
  writeFileSync(join(dir, 'story.log'), storyOf(timeline));
  writeFileSync(join(dir, 'agents.log'), observer.agentLogs);
  writeFileSync(join(dir, 'timeline.json'), JSON.stringify(timeline));
  const episodes = timeline.episodes.slice(-1);
  console.error(
    `\nThe last episode in detail:\n${storyOf({ ...timeline, episodes }, episodes[0]?.startMs)}`,
  );
  console.error(`\n${error instanceof Error ? error.message : error}`);
  console.error(`\nThe whole story and the agents' logs are in ${dir}`);
  console.error(
    `To replay: npm run observe -- --seed=${seed} --seconds=${values.seconds} --layout=${values.layout}`,
  );
}

/** Exits explicitly, because an unfinished episode would otherwise start processes again. */
async function exit(code: number): Promise<never> {
  await observer.close();
  await killAll();
  process.exit(code);
}
