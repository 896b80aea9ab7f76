import { errorText, within } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import { findOtherSeeds, hasMetOthers } from './seeds.js';
import type { DiscoveryConfig } from './settings.js';

/**
 * Minimum interval between seed lookups, because anyone can call the readiness probe and provider
 * APIs are rate-limited.
 */
const lookupIntervalMs = 5_000;

/**
 * How long a probe waits for a lookup. Kubernetes probes time out after one second by default. If
 * the lookup takes longer, the next probe uses its result.
 */
const lookupWaitMs = 500;

/**
 * Tracks whether an agent has found its cluster. The agent is ready once it has joined another
 * member, or if it has no seeds other than itself. It then stays ready, so that a partition or a
 * misconfigured new node doesn't take working agents out of service.
 */
export class Readiness {
  readonly #agent: Agent<DiscoveryConfig>;
  #isReady = false;
  #lookup: Promise<void> = Promise.resolve();
  #nextLookupMs = 0;

  constructor(agent: Agent<DiscoveryConfig>) {
    this.#agent = agent;
  }

  async check(): Promise<boolean> {
    // The agent's own join must have succeeded; being contacted by another member is not enough.
    // During a rolling update, old members can find new nodes whose seeds are misspelled. If those
    // nodes counted as ready, all the old members would be replaced, and then no node could join.
    this.#isReady ||= this.#agent.hasJoined && hasMetOthers(this.#agent);
    if (this.#isReady) return true;
    if (performance.now() >= this.#nextLookupMs) this.#lookup = this.#lookUpSeeds();
    await within(lookupWaitMs, this.#lookup, undefined);
    return this.#isReady;
  }

  async #lookUpSeeds(): Promise<void> {
    const { config, leaving, log } = this.#agent;
    this.#nextLookupMs = Number.POSITIVE_INFINITY;
    try {
      const seeds = [...config.startJoin, ...config.retryJoin];
      const { addresses, problems } = await findOtherSeeds(this.#agent, seeds, leaving);
      this.#isReady ||= addresses.length === 0 && problems.length === 0;
    } catch (error) {
      if (!leaving.aborted) log('ERR', `agent: Cannot resolve the seeds: ${errorText(error)}`);
    }
    this.#nextLookupMs = performance.now() + lookupIntervalMs;
  }
}
