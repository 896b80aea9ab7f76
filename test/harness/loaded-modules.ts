import { readFileSync } from 'node:fs';
import type { CommandLine } from './agents.ts';
import type { Running } from './processes.ts';

const lister = new URL('./fixtures/list-modules.mjs', import.meta.url);

/** Wraps a command line so that `loadedModules` can inspect its processes. */
export function listingModules(line: CommandLine): CommandLine {
  return { ...line, before: ['--import', lister.href, ...line.before] };
}

/** Lists the files that a process's main thread has loaded. */
export async function loadedModules(running: Running): Promise<string[]> {
  running.signal('SIGUSR2');
  const [, list = ''] = await running.printed(/^modules: (.*)\n/m);
  return JSON.parse(list);
}

/** For each part of tserf, a string that appears in exactly one of its modules. */
const markers = {
  zod: 'Encountered Promise during synchronous parse',
  engine: 'tserf-engine.cjs',
  core: 'function formatGoDuration(',
  agent: 'function runCommand(',
  signing: 'function parseTrust(',
};

/** Counts how many copies of each part these files contain. */
export function countCopies(files: readonly string[]): Record<keyof typeof markers, number> {
  const texts = files.map((file) => readFileSync(file, 'utf8'));
  // The engine worker's source embeds its own copy of the core, which the main thread doesn't
  // evaluate.
  const evaluated = texts.filter((text) => !text.includes(markers.engine));
  const count = (marker: string) => evaluated.filter((text) => text.includes(marker)).length;
  return {
    zod: count(markers.zod),
    engine: texts.length - evaluated.length,
    core: count(markers.core),
    agent: count(markers.agent),
    signing: count(markers.signing),
  };
}
