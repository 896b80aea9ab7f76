import { formatGoDuration, isTimeout, withSignal } from '@tserf/core/internal';
import type { Piscina } from 'piscina';
import type { JobOutcome, JobTask } from './job-thread.js';

export interface JobOptions {
  /** When aborted, the thread of the job is ended. Pass the `signal` of the plugin's context. */
  readonly signal: AbortSignal;
  /** Jobs that take longer are ended. Time in the queue counts, too. Default: no limit. */
  readonly timeoutMs?: number;
}

/** A job without end must leave a thread for the others. */
const maxThreads = 2;
const maxQueue = 1_000;
/** Without a job, the threads end after this time. */
const idleMs = 10_000;
/** What JavaScript may keep in the memory of one thread. */
const memoryLimitMb = 512;
/** For short-lived objects. With more, V8 keeps the buffers of files that are being copied for longer, and is not faster. */
const youngMb = 3;

let pool: Promise<Piscina> | undefined;
let openJobs = 0;
let idle: NodeJS.Timeout | undefined;

/**
 * Runs a function of a module in another thread, so that a long computation does not block the agent. All plugins share a few threads.
 * Input and result are cloned, except that a result of many bytes is moved, so the job must not keep it. Of an error only the message and the `code` are left. Each thread loads its own copy of what the module imports, so
 * prefer `@tserf/agent/job` to `@tserf/agent/plugin` there.
 *
 * ```ts
 * import type { compress } from './compress.js';
 * const url = new URL('./compress.js', import.meta.url);
 * const bytes = await runJob<typeof compress>(url, 'compress', { path }, { signal, timeoutMs: 60_000 });
 * ```
 *
 * @throws {Error} when the function throws, and at the timeout
 */
export async function runJob<Job extends (input: never) => unknown = (input: unknown) => unknown>(
  module: URL,
  name: string,
  input: Parameters<Job>[0],
  { signal, timeoutMs = Number.POSITIVE_INFINITY }: JobOptions,
): Promise<Awaited<ReturnType<Job>>> {
  clearTimeout(idle);
  openJobs += 1;
  pool ??= openPool();
  const opening = pool;
  return await withSignal([signal], timeoutMs, async (limited) => {
    try {
      const threads = await opening;
      // Piscina replaces the thread of an aborted job only up to the minimum. With a lower one, waiting jobs could wait for ever.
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
  // Loaded on first use: most agents have no such jobs.
  const { Piscina } = await import('piscina');
  const opened = new Piscina({
    filename: new URL('./job-thread.js', import.meta.url).href,
    name: 'run',
    // Each thread needs 10 MB, so the second one starts with a second job.
    minThreads: 1,
    maxThreads,
    maxQueue,
    // Otherwise it exits whenever it is idle, and the next job has to load its modules and fill its caches again.
    idleTimeout: idleMs,
    resourceLimits: { maxOldGenerationSizeMb: memoryLimitMb, maxYoungGenerationSizeMb: youngMb },
  });
  // A thread that fails without a job is replaced.
  return opened.on('error', () => {});
}

async function closePool(): Promise<void> {
  const threads = await pool;
  if (openJobs > 0) return;
  pool = undefined;
  await threads?.destroy();
}
