import { errorText, within } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import { findOtherSeeds, hasMetOthers } from './seeds.js';
import type { DiscoveryConfig } from './settings.js';

/**
 * Minimum interval between seed lookups, because the probe is unauthenticated and providers are
 * rate-limited.
 */
const lookupIntervalMs = 5_000;

/**
 * Kubernetes probes time out after one second by default. If a lookup takes longer than this, the
 * next probe uses its result.
 */
const lookupWaitMs = 500;

/**
 * Whether an agent has found its cluster: it has joined another member, or its seeds, if any,
 * resolve only to itself. Once ready, it stays ready, so that a partition or a misconfigured
 * newcomer doesn't take working agents out of service.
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
    // Being contacted by another member is not enough. During a rolling update, old members can
    // find a new node whose own seeds are misspelled. Once all the old members were replaced, no
    // node would be able to join.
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
