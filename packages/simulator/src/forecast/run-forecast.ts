import { totalmem } from 'node:os';
import process from 'node:process';
import { Worker } from 'node:worker_threads';
import type { Forecast, Phase, Plan } from './forecast.js';
import type { ThreadMessage } from './forecast-thread.js';

/** The share of the free memory that a simulation may use. */
const memoryShare = 0.8;

/** The protocol state of a node, measured with 4,000 nodes. */
const nodeBytes = 350_000;
/** A member in the list of a node. All lists share their contents, but each has its own order. */
const entryBytes = 16;
/** What a node and a newcomer keep about each other, measured with 200 newcomers and 1,000 nodes. */
const newcomerBytes = 4_500;

/** The free memory is too small for a plan. */
export class ForecastMemoryError extends Error {
  override readonly name = 'ForecastMemoryError';
}

/**
 * Runs `forecast` in a thread of its own, because it blocks its thread for minutes and may need more memory than Node.js
 * gives a program. Rejects with a ForecastMemoryError if the free memory is not enough.
 */
export function runForecast(plan: Plan, began: (phase: Phase) => void): Promise<Forecast> {
  const memoryMb = Math.floor((memoryShare * availableBytes()) / 1024 ** 2);
  const most = mostNodes(memoryMb, plan.join);
  const tooLarge = (options?: ErrorOptions) => {
    const text = `${plan.nodes} nodes need more memory than this machine has free (${most} may fit)`;
    return new ForecastMemoryError(text, options);
  };
  if (plan.nodes > most) return Promise.reject(tooLarge());
  const worker = new Worker(new URL('./forecast-thread.js', import.meta.url), {
    workerData: plan,
    resourceLimits: { maxOldGenerationSizeMb: memoryMb },
  });
  return new Promise((resolve, reject) => {
    worker.on('message', (message: ThreadMessage) => {
      if (message.type === 'began') began(message.phase);
      else resolve(message.result);
    });
    worker.once('error', (error: NodeJS.ErrnoException) => {
      const isFull = error.code === 'ERR_WORKER_OUT_OF_MEMORY';
      reject(isFull ? tooLarge({ cause: error }) : error);
    });
  });
}

/** The solution of memory = nodes × (nodeBytes + join × newcomerBytes + nodes × entryBytes). */
function mostNodes(memoryMb: number, join: number): number {
  const perNode = (nodeBytes + join * newcomerBytes) / (2 * entryBytes);
  return Math.floor(Math.sqrt(perNode ** 2 + (memoryMb * 1024 ** 2) / entryBytes) - perNode);
}

/** macOS counts its file cache as used, and so reports almost nothing as available. Without /proc, Linux reports 0. */
function availableBytes(): number {
  const reported = process.availableMemory();
  return process.platform === 'darwin' || reported === 0
    ? Math.max(reported, totalmem() / 2)
    : reported;
}
