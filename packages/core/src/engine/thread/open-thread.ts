import module from 'node:module';
import { dirname } from 'node:path';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { engineProgram } from './engine-program.js';

/** This is below V8's default, which saves 20 MB under load with no measurable slowdown. */
const maxYoungGenerationSizeMb = 12;

let prepared: Worker | undefined;

/**
 * Starts the worker thread for the next `Cluster.start` ahead of time, so that it loads in parallel
 * with the application's own code. Idempotent. The prepared thread doesn't keep the process alive.
 *
 * @example
 * ```ts
 * import { prepareThread } from '@tserf/core/engine-thread';
 *
 * prepareThread();
 * await import('./app.js');
 * ```
 */
export function prepareThread(): void {
  if (prepared !== undefined) return;
  const thread = startThread();
  prepared = thread;
  // The process may exit without ever starting an engine.
  thread.unref();
  // If this thread fails before it is used, the engine starts a new thread and reports any error
  // from that one instead.
  thread.on('error', () => {
    if (prepared === thread) prepared = undefined;
  });
}

/**
 * Returns the prepared thread, or starts a new one. `Cluster.start` calls this; applications don't
 * need to.
 */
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
    ...nodeOptions(),
  });
}

/** Missing from the type definitions of the oldest supported Node.js version. */
type WithCompileCache = typeof module & { readonly getCompileCacheDir?: () => string | undefined };

/** Returns the application's compile cache directory, which worker threads don't inherit. */
function compileCache(): string | undefined {
  const dir = (module as WithCompileCache).getCompileCacheDir?.();
  // Node.js appends a version-specific subdirectory.
  return dir === undefined ? undefined : dirname(dir);
}

/**
 * A worker inherits the process's Node.js options, so it would run the application's preloads, such
 * as a tracer, once more. The bundled engine gets no options at all, because Node.js can't list the
 * ones in effect: they may also come from `--env-file` or a configuration file.
 */
function nodeOptions(): WorkerOptions {
  const needsLoaders = typeof engineProgram !== 'string';
  // Without the process's options, the thread would escape from the permission model.
  const isRestricted = process.permission !== undefined;
  if (needsLoaders || isRestricted) return inheritedArguments();
  const { NODE_OPTIONS: _, ...env } = process.env;
  return { execArgv: [], env };
}

/** `--input-type` only applies to `-e` and standard input, and stops a worker from loading a file. */
function inheritedArguments(): { execArgv?: string[] } {
  const { execArgv } = process;
  const kept = execArgv.filter((argument) => !argument.startsWith('--input-type'));
  return kept.length === execArgv.length ? {} : { execArgv: kept };
}
