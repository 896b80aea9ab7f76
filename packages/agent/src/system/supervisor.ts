import { pause } from '@tserf/core/internal';
import { reasonOf, stackOf } from './reason-of.js';

/** Options for {@link Supervise}. */
export interface LoopOptions {
  /**
   * The pause after a successful iteration: a time in milliseconds, or a function that resolves
   * when the next iteration is due or its signal is aborted. Default: 1,000.
   */
  readonly wait?: number | ((signal: AbortSignal) => Promise<unknown>);
  /** Whether to wait before the first iteration too. */
  readonly waitsFirst?: boolean;
  /** Ends the loop before its owner stops. */
  readonly signal?: AbortSignal;
}

/**
 * Runs `iteration` repeatedly, one at a time, until its owner stops. If it throws, the error is
 * logged with its stack and reported as a problem until an iteration succeeds. The loop then goes
 * on after a backoff that grows from one second to a minute.
 *
 * @param name What the loop does, for a message such as `reconciliation failed: …`.
 * @param iteration Its signal is aborted when the loop ends. After a failure that it has reported
 *   itself, it can return `'retry'` to get only the backoff.
 * @returns Resolves once the loop has ended and its last iteration has finished. Never rejects.
 * @example
 * ```ts
 * context.supervise('the download', (signal) => download(url, signal), { wait: 60_000 });
 * ```
 */
export type Supervise = (
  name: string,
  iteration: (signal: AbortSignal) => unknown,
  options?: LoopOptions,
) => Promise<void>;

export interface SupervisorHost {
  /** Ends all loops. */
  readonly signal: AbortSignal;
  logError(line: string): void;
  /** Called with the problems of all failing loops whenever they change. */
  report(problems: readonly string[]): void;
  /** Replaces real timers in a simulation. It may reject once the host's signal is aborted. */
  readonly pause?: (ms: number, signal: AbortSignal) => Promise<void>;
}

const backoffMs = { first: 1_000, longest: 60_000 };

/** Runs the background loops of one owner, which is the agent or a plugin. */
export class Supervisor {
  readonly #host: SupervisorHost;
  /** The running loops, each with its problem. */
  readonly #loops = new Map<AbortController, string | undefined>();

  constructor(host: SupervisorHost) {
    this.#host = host;
    host.signal.addEventListener('abort', () => this.endLoops());
  }

  readonly supervise: Supervise = async (name, iteration, options = {}) => {
    if (this.#host.signal.aborted || options.signal?.aborted) return;
    const loop = new AbortController();
    const end = () => loop.abort();
    options.signal?.addEventListener('abort', end);
    this.#loops.set(loop, undefined);
    await this.#run(loop, name, iteration, options);
    this.#setProblem(loop, undefined);
    this.#loops.delete(loop);
    options.signal?.removeEventListener('abort', end);
  };

  /** Ends the running loops. New ones can still be started. */
  endLoops(): void {
    for (const loop of this.#loops.keys()) loop.abort();
  }

  async #run(
    loop: AbortController,
    name: string,
    iteration: (signal: AbortSignal) => unknown,
    { wait = 1_000, waitsFirst = false }: LoopOptions,
  ): Promise<void> {
    const { signal } = loop;
    const sleep = this.#host.pause ?? pause;
    let retryMs: number | undefined;
    for (let waits = waitsFirst; !signal.aborted; waits = true) {
      try {
        const next = retryMs ?? wait;
        if (waits) await (typeof next === 'number' ? sleep(next, signal) : next(signal));
        if (signal.aborted) return;
        retryMs = (await iteration(signal)) === 'retry' ? backoffAfter(retryMs) : undefined;
        this.#setProblem(loop, undefined);
      } catch (error) {
        if (signal.aborted) return;
        retryMs = backoffAfter(retryMs);
        this.#failed(loop, name, error);
      }
    }
  }

  #failed(loop: AbortController, name: string, error: unknown): void {
    const problem = `${name} failed: ${reasonOf(error)}`;
    if (problem === this.#loops.get(loop)) return;
    for (const line of [problem, ...stackOf(error).slice(1)]) this.#host.logError(line);
    this.#setProblem(loop, problem);
  }

  #setProblem(loop: AbortController, problem: string | undefined): void {
    if (problem === this.#loops.get(loop)) return;
    this.#loops.set(loop, problem);
    // A problem isn't resolved just because the owner has stopped.
    if (this.#host.signal.aborted) return;
    this.#host.report([...new Set(this.#loops.values())].filter((each) => each !== undefined));
  }
}

/** Returns the next delay after a failure, given the one before it, if any. */
export function backoffAfter(lastMs: number | undefined): number {
  return lastMs === undefined ? backoffMs.first : Math.min(2 * lastMs, backoffMs.longest);
}
