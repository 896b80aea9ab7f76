import { totalmem } from 'node:os';
import process from 'node:process';
import { Worker } from 'node:worker_threads';
import type { Forecast, Phase, Plan } from './forecast.js';
import type { ThreadMessage } from './forecast-thread.js';

/** The fraction of free memory that a simulation may use. */
const memoryShare = 0.8;

/** Memory for one node's protocol state, measured with 4,000 nodes. */
const nodeBytes = 350_000;
/**
 * Memory per entry in a node's member list. All lists share their contents, but each has its own
 * order.
 */
const entryBytes = 16;
/** Memory per pair of existing node and newcomer, measured with 200 newcomers and 1,000 nodes. */
const newcomerBytes = 4_500;

/** There isn't enough free memory to simulate the plan. */
export class ForecastMemoryError extends Error {
  override readonly name = 'ForecastMemoryError';
}

/**
 * Runs `forecast` in a worker thread, because it can block for minutes and may need more than the
 * default Node.js heap.
 *
 * @param onPhase Called at the start of each phase.
 * @throws {ForecastMemoryError} If there isn't enough free memory.
 * @example
 * ```ts
 * const { failures } = await runForecast(
 *   { nodes: 500, join: 10, profile: 'lan', loss: 0.01, latencyMs: 1, events: 5, kill: 3, seed: 1 },
 *   (phase) => console.log(phase),
 * );
 * console.log(`all nodes detected the failures within ${failures.allMs} ms`);
 * ```
 */
export function runForecast(plan: Plan, onPhase: (phase: Phase) => void): Promise<Forecast> {
  const memoryMb = Math.floor((memoryShare * availableBytes()) / 1024 ** 2);
  const limit = maxNodes(memoryMb, plan.join);
  const tooLarge = (options?: ErrorOptions) => {
    const text = `${plan.nodes} nodes need more memory than this machine has free (enough for about ${limit})`;
    return new ForecastMemoryError(text, options);
  };
  if (plan.nodes > limit) return Promise.reject(tooLarge());
  const worker = new Worker(new URL('./forecast-thread.js', import.meta.url), {
    workerData: plan,
    resourceLimits: { maxOldGenerationSizeMb: memoryMb },
  });
  return new Promise((resolve, reject) => {
    worker.on('message', (message: ThreadMessage) => {
      if (message.type === 'phaseStarted') onPhase(message.phase);
      // Under `node --watch`, Node.js posts messages of its own from each thread.
      else if (message.type === 'done') resolve(message.result);
    });
    worker.once('error', (error: NodeJS.ErrnoException) => {
      const isFull = error.code === 'ERR_WORKER_OUT_OF_MEMORY';
      reject(isFull ? tooLarge({ cause: error }) : error);
    });
  });
}

/** Solves memory = nodes × (nodeBytes + join × newcomerBytes + nodes × entryBytes) for `nodes`. */
function maxNodes(memoryMb: number, join: number): number {
  const perNode = (nodeBytes + join * newcomerBytes) / (2 * entryBytes);
  return Math.floor(Math.sqrt(perNode ** 2 + (memoryMb * 1024 ** 2) / entryBytes) - perNode);
}

/**
 * Estimates the available memory. macOS counts its file cache as used, and so reports almost
 * nothing as available. Without /proc, Linux reports 0.
 */
function availableBytes(): number {
  const reported = process.availableMemory();
  return process.platform === 'darwin' || reported === 0
    ? Math.max(reported, totalmem() / 2)
    : reported;
}
