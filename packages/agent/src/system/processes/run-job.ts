import { fileURLToPath } from 'node:url';
import { formatGoDuration, isTimeout, withSignal } from '@tserf/core/internal';
import type { Piscina } from 'piscina';
import { refuseChanged } from '../loaded-packages.js';
import type { JobOutcome, JobTask } from './job-thread.js';

export interface JobOptions {
  /** When aborted, the job's thread is terminated. Pass the `signal` from the plugin's context. */
  readonly signal: AbortSignal;
  /**
   * Time in milliseconds after which the job is terminated, including time spent queued. Default:
   * no limit.
   */
  readonly timeoutMs?: number;
}

/** Two threads, so that one runaway job doesn't block all others. */
const maxThreads = 2;
const maxQueue = 1_000;
/** The pool is closed after this long without a job. Until then, its threads keep their caches. */
const idleMs = 10_000;
/** Heap limit per thread. */
const memoryLimitMb = 512;
/**
 * Size of the young generation. A larger size does not speed up jobs, and makes V8 hold on to the
 * buffers from file copies for longer.
 */
const youngMb = 3;

let pool: Promise<Piscina> | undefined;
let openJobs = 0;
let idle: NodeJS.Timeout | undefined;

/**
 * Runs a module's exported function in a worker thread, so that a long computation does not block
 * the agent. All plugins share a small thread pool.
 *
 * The input and result are cloned. Only a large `Uint8Array`, as the result or as its `bytes`, is
 * transferred, so the job must not keep it. Errors keep only their message and `code`. Each thread
 * loads its own copy of the module's imports, so prefer `@tserf/agent/job` to `@tserf/agent/plugin`.
 *
 * A module named `.js` may be a `.ts` file, so that the same code runs before and after a build.
 *
 * @throws {Error} If the function throws, the job times out, or another version of the module's
 *   package has been installed since the plugin was loaded.
 * @example
 * ```ts
 * import type { compress } from './compress.js';
 *
 * const url = new URL('./compress.js', import.meta.url);
 * const options = { signal, timeoutMs: 60_000 };
 * const bytes = await runJob<typeof compress>(url, 'compress', { path }, options);
 * ```
 */
export async function runJob<Job extends (input: never) => unknown = (input: unknown) => unknown>(
  module: URL,
  name: string,
  input: Parameters<Job>[0],
  { signal, timeoutMs = Number.POSITIVE_INFINITY }: JobOptions,
): Promise<Awaited<ReturnType<Job>>> {
  if (module.protocol === 'file:') refuseChanged(fileURLToPath(module));
  clearTimeout(idle);
  openJobs += 1;
  pool ??= openPool();
  const opening = pool;
  return await withSignal([signal], timeoutMs, async (limited) => {
    try {
      const threads = await opening;
      // Raise `minThreads` to match the number of open jobs. Piscina replaces the thread of an
      // aborted job only if fewer than `minThreads` are left, so queued jobs could otherwise wait
      // forever.
      threads.options.minThreads = Math.min(openJobs, maxThreads);
      const task: JobTask = { url: module.href, name, input };
      const outcome: JobOutcome = await threads.run(task, { signal: limited });
      if ('result' in outcome) return outcome.result as Awaited<ReturnType<Job>>;
      const { message, code } = outcome.error;
      throw Object.assign(new Error(message), code === undefined ? {} : { code });
    } catch (error) {
      if (isTimeout(limited)) throw new Error(`timed out after ${formatGoDuration(timeoutMs)}`);
      signal.throwIfAborted();
      throw error;
    } finally {
      openJobs -= 1;
      if (openJobs === 0) idle = setTimeout(closePool, idleMs).unref();
    }
  });
}

async function openPool(): Promise<Piscina> {
  // Imported lazily, because most agents never run a job.
  const { Piscina } = await import('piscina');
  const opened = new Piscina({
    filename: new URL('./job-thread.js', import.meta.url).href,
    name: 'run',
    // Each thread takes 10 MB, so the second one starts only when there is a second job.
    minThreads: 1,
    maxThreads,
    maxQueue,
    // Only `closePool` ends idle threads. Piscina's own timer would race with it, and make the closed
    // pool start a thread that nothing ever stops.
    idleTimeout: Number.POSITIVE_INFINITY,
    resourceLimits: { maxOldGenerationSizeMb: memoryLimitMb, maxYoungGenerationSizeMb: youngMb },
  });
  // A thread that fails while idle is simply replaced.
  return opened.on('error', () => {});
}

async function closePool(): Promise<void> {
  const threads = await pool;
  if (openJobs > 0) return;
  pool = undefined;
  await threads?.destroy();
}
