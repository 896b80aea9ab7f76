import { setMaxListeners } from 'node:events';
import { pause, throwIfAborted } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import type { ClusterNode } from '../inventory/find.js';
import { followSightings, type Sighting } from './sightings.js';

export interface TimedSighting extends Sighting {
  /** Time since the watch started, which is just before the fault or the repair. */
  readonly afterMs: number;
}

/** Collects the status changes that a cluster's agents observe. */
export class Watch {
  readonly sightings: TimedSighting[] = [];
  /** The most recent status change for each pair of observer and member. */
  readonly #latest = new Map<string, TimedSighting>();
  readonly #end = new AbortController();
  readonly #onSighting: (sighting: TimedSighting) => void;
  #startedMs = performance.now();
  #loss: Error | undefined;

  /** Resolves once the logs of all agents are being followed. */
  static async start(
    docker: Engine,
    nodes: readonly ClusterNode[],
    onSighting: (sighting: TimedSighting) => void = () => {},
  ): Promise<Watch> {
    const watch = new Watch(onSighting);
    const agents = nodes.filter(({ state }) => state === 'running' || state === 'paused');
    try {
      const onLoss = (error: Error) => {
        watch.#loss ??= error;
      };
      await followSightings(docker, agents, (seen) => watch.add(seen), onLoss, watch.#end.signal);
    } catch (error) {
      watch.end();
      throw error;
    }
    watch.#startedMs = performance.now();
    return watch;
  }

  constructor(onSighting: (sighting: TimedSighting) => void = () => {}) {
    this.#onSighting = onSighting;
    // Each agent's log stream adds a listener.
    setMaxListeners(0, this.#end.signal);
  }

  get elapsedMs(): number {
    return Math.round(performance.now() - this.#startedMs);
  }

  add(sighting: Sighting, afterMs = this.elapsedMs): void {
    const timed = { ...sighting, afterMs };
    this.sightings.push(timed);
    // Don't record a suspicion as the latest status, because it may still be refuted.
    if (timed.status !== 'suspect') {
      this.#latest.set(`${timed.observer} ${timed.member}`, timed);
    }
    this.#onSighting(timed);
  }

  /**
   * Returns the time at which all `observers` had seen all `members` fail, or `undefined` if they
   * haven't yet.
   */
  detectedMs(observers: readonly string[], members: readonly string[]): number | undefined {
    let lastMs = 0;
    for (const observer of observers) {
      for (const member of members) {
        const seen = this.#latest.get(`${observer} ${member}`);
        if (seen === undefined || seen.status === 'alive') return undefined;
        lastMs = Math.max(lastMs, seen.afterMs);
      }
    }
    return lastMs;
  }

  /** Returns the time of the last recovery since `sinceMs`, or `undefined` if there was none. */
  recoveredMs(sinceMs: number): number | undefined {
    const isBack = ({ status, afterMs }: TimedSighting) => status === 'alive' && afterMs >= sinceMs;
    return this.sightings.findLast(isBack)?.afterMs;
  }

  /** Whether any agent still considers a member failed or left. */
  get hasFailures(): boolean {
    return [...this.#latest.values()].some(({ status }) => status !== 'alive');
  }

  /** Waits up to `withinMs` for `condition` to become true. Rejects if a log has been cut off. */
  async until(condition: () => boolean, withinMs: number, signal?: AbortSignal): Promise<void> {
    const deadlineMs = this.elapsedMs + withinMs;
    while (this.#loss === undefined && !condition() && this.elapsedMs < deadlineMs) {
      await pause(20, signal);
      throwIfAborted(signal);
    }
    if (this.#loss !== undefined) throw this.#loss;
  }

  end(): void {
    this.#end.abort();
  }
}
