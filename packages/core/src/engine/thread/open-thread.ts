import module from 'node:module';
import { dirname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { engineProgram } from './engine-program.js';

/** Less than by default. Under load, a thread then needs 20 MB less memory, and no more time. */
const maxYoungGenerationSizeMb = 12;

let prepared: Worker | undefined;

/** Starts the thread of the next engine, which then gets ready while the application loads its own code. */
export function prepareThread(): void {
  if (prepared !== undefined) return;
  const thread = startThread();
  prepared = thread;
  // The process may end before it starts an engine.
  thread.unref();
  // If this one fails too early, the engine gets a new one, and reports why that fails.
  thread.on('error', () => {
    if (prepared === thread) prepared = undefined;
  });
}

/** The thread that was prepared, or else a new one. */
export function openThread(): Worker {
  const thread = prepared ?? startThread();
  prepared = undefined;
  thread.ref();
  return thread;
}

function startThread(): Worker {
  return new Worker(engineProgram, {
    eval: typeof engineProgram === 'string',
    name: 'tserf-engine',
    resourceLimits: { maxYoungGenerationSizeMb },
    workerData: { compileCache: compileCache() },
    ...inheritedArguments(),
  });
}

/** Not in the types of the oldest supported Node. */
type WithCompileCache = typeof module & { readonly getCompileCacheDir?: () => string | undefined };

/** Where the application keeps compiled modules. Threads do not inherit it. */
function compileCache(): string | undefined {
  const dir = (module as WithCompileCache).getCompileCacheDir?.();
  // Node adds the directory of its version.
  return dir === undefined ? undefined : dirname(dir);
}

/**
 * A thread inherits the Node options of the process, such as loaders. `--input-type` belongs to the text of `-e` or standard
 * input only: with it, a thread refuses to load a file.
 */
function inheritedArguments(): { execArgv?: string[] } {
  const { execArgv } = process;
  const kept = execArgv.filter((argument) => !argument.startsWith('--input-type'));
  return kept.length === execArgv.length ? {} : { execArgv: kept };
}
