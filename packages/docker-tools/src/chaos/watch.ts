import { setMaxListeners } from 'node:events';
import { pause, refuseAborted } from '@tserf/core/internal';
import type Docker from 'dockerode';
import type { ClusterNode } from '../inventory/find.js';
import { followSightings, type Sighting } from './sightings.js';

export interface TimedSighting extends Sighting {
  /** Since the watch began, which is just before the fault or the repair. */
  readonly afterMs: number;
}

/** Collects what the agents of a cluster notice about each other. */
export class Watch {
  readonly sightings: TimedSighting[] = [];
  /** The latest state of each member in the eyes of each agent, if it has changed. */
  readonly #latest = new Map<string, TimedSighting>();
  readonly #end = new AbortController();
  readonly #onSighting: (sighting: TimedSighting) => void;
  #startedMs = performance.now();

  /** Resolves when nothing is missed from now on. */
  static async start(
    docker: Docker,
    nodes: readonly ClusterNode[],
    onSighting: (sighting: TimedSighting) => void = () => {},
  ): Promise<Watch> {
    const watch = new Watch(onSighting);
    const agents = nodes.filter(({ state }) => state === 'running' || state === 'paused');
    try {
      await followSightings(docker, agents, (sighting) => watch.add(sighting), watch.#end.signal);
    } catch (error) {
      watch.end();
      throw error;
    }
    watch.#startedMs = performance.now();
    return watch;
  }

  constructor(onSighting: (sighting: TimedSighting) => void = () => {}) {
    this.#onSighting = onSighting;
    // There is one for each agent.
    setMaxListeners(0, this.#end.signal);
  }

  get elapsedMs(): number {
    return Math.round(performance.now() - this.#startedMs);
  }

  add(sighting: Sighting, afterMs = this.elapsedMs): void {
    const timed = { ...sighting, afterMs };
    this.sightings.push(timed);
    // A suspicion may turn out to be wrong.
    if (timed.status !== 'suspect') {
      this.#latest.set(`${timed.observer} ${timed.member}`, timed);
    }
    this.#onSighting(timed);
  }

  /** When the last of `observers` saw the last of `members` fail; `undefined` while one of them sees one of these alive. */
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

  /** When the last agent saw the last member come back, since `sinceMs`; `undefined` if none had missed one. */
  recoveredMs(sinceMs: number): number | undefined {
    const isBack = ({ status, afterMs }: TimedSighting) => status === 'alive' && afterMs >= sinceMs;
    return this.sightings.findLast(isBack)?.afterMs;
  }

  /** Whether an agent still misses a member. */
  get hasFailures(): boolean {
    return [...this.#latest.values()].some(({ status }) => status !== 'alive');
  }

  /** Waits for `condition`, but not longer than `withinMs`. */
  async until(condition: () => boolean, withinMs: number, signal?: AbortSignal): Promise<void> {
    const deadlineMs = this.elapsedMs + withinMs;
    while (!condition() && this.elapsedMs < deadlineMs) {
      await pause(20, signal);
      refuseAborted(signal);
    }
  }

  end(): void {
    this.#end.abort();
  }
}
