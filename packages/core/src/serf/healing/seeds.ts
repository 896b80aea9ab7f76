import { choose, type Random } from '../../swim/random.js';
import { type Endpoint, formatEndpoint } from '../../wire/endpoint.js';

/** The state of one configured seed address. */
interface Seed {
  /** The result of the last lookup. */
  endpoints: readonly Endpoint[];
  /** When the seed may be looked up and contacted again. */
  nextMs: number;
  /** When the last lookup ended. */
  lastMs: number;
  /** Number of consecutive rounds in which one of the seed's addresses had no live member. */
  rounds: number;
  isResolving: boolean;
  /** Whether another member has ever been there. If not, it may simply be starting late. */
  wasPresent: boolean;
}

/** A view of the live members' addresses. */
export interface Presence {
  /** Number of live members, including this node. */
  readonly members: number;
  has(endpoint: Endpoint): boolean;
}

/** Maximum number of seeds. A longer list indicates a configuration error. */
const seedLimit = 256;

/**
 * The maximum backoff. Seeds that are all present are also resolved again at this interval, because
 * DNS records can change.
 */
const maxBackoffMs = 600_000;

/**
 * Roughly how many members of a partition contact a missing seed per round. A single member might
 * be unable to reach it.
 */
const seekersPerRound = 2;

/** Maximum number of addresses contacted per seed and round. */
const contactsPerRound = 3;

/** Nodes that are started together are usually up within seconds of each other. */
const firstDelayMs = 500;

/**
 * The pause after a number of searches that found nobody. It doubles up to `limitMs`, and has jitter
 * so that nodes that started together don't search in lockstep.
 */
export function searchDelayMs(rounds: number, limitMs: number, random: Random): number {
  return Math.min(firstDelayMs * 2 ** (rounds - 1), limitMs) * (1 - random() / 4);
}

/**
 * The addresses that this node was configured to join. Serf contacts them only once. This node
 * keeps resolving and contacting them, with exponential backoff, whenever no live member is there.
 * A successful contact doesn't postpone the next check, because the response may come from a node
 * that is leaving.
 */
export class Seeds {
  readonly #random: Random;
  readonly #intervalMs: number;
  readonly #byAddress = new Map<string, Seed>();

  /**
   * `intervalMs` is the longest delay while this node is alone, and the first delay for a seed that
   * has gone missing.
   */
  constructor(addresses: readonly string[], random: Random, intervalMs = 30_000) {
    this.#random = random;
    this.#intervalMs = intervalMs;
    for (const address of addresses.slice(0, seedLimit))
      this.#byAddress.set(address, {
        endpoints: [],
        nextMs: 0,
        rounds: 0,
        isResolving: false,
        wasPresent: false,
        lastMs: 0,
      });
  }

  get size(): number {
    return this.#byAddress.size;
  }

  /** When a seed is due again. */
  nextMs(address: string): number {
    return this.#byAddress.get(address)?.nextMs ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Returns the seeds to resolve now. A seed isn't returned again until `found` is called for it.
   */
  due(presence: Presence, nowMs: number): string[] {
    const due: string[] = [];
    for (const [address, seed] of this.#byAddress) {
      // The backoff may date from a time when this node had company.
      const isOverdue = presence.members === 1 && nowMs - seed.lastMs >= this.#intervalMs;
      if (seed.isResolving || (nowMs < seed.nextMs && !isOverdue)) continue;
      // The other members are missing the same seed, so contact it only with a probability that
      // shrinks as the cluster grows.
      const isMissing = seed.endpoints.length > 0 && !areAllPresent(seed, presence);
      if (isMissing && this.#random() > seekersPerRound / presence.members) continue;
      seed.isResolving = true;
      due.push(address);
    }
    return due;
  }

  /**
   * Records the result of a lookup (`undefined` if it failed) and returns the endpoints to contact.
   */
  found(
    address: string,
    endpoints: readonly Endpoint[] | undefined,
    presence: Presence,
    nowMs: number,
  ): Endpoint[] {
    const seed = this.#byAddress.get(address);
    if (seed === undefined) return [];
    seed.isResolving = false;
    if (endpoints !== undefined) seed.endpoints = endpoints;
    seed.lastMs = nowMs;
    // A name that leads only to this node may lead to others soon.
    const isAlone = presence.members === 1;
    if (!isAlone && seed.endpoints.length > 0 && areAllPresent(seed, presence)) {
      seed.wasPresent = true;
      seed.rounds = 0;
      seed.nextMs = nowMs + maxBackoffMs;
      return [];
    }
    seed.rounds += 1;
    seed.nextMs = nowMs + this.#backoffMs(seed, isAlone);
    return choose(contactsPerRound, seed.endpoints, (at) => !presence.has(at), this.#random);
  }

  /**
   * Called when a member leaves or fails. If it had a seed's address, that seed's backoff is reset.
   */
  missed(endpoint: Endpoint, nowMs: number): void {
    const gone = formatEndpoint(endpoint);
    for (const seed of this.#byAddress.values()) {
      if (!seed.endpoints.some((at) => formatEndpoint(at) === gone)) continue;
      seed.rounds = 0;
      seed.wasPresent = true;
      seed.nextMs = Math.min(seed.nextMs, nowMs + this.#intervalMs);
    }
  }

  /**
   * Exponential backoff with ±50% jitter, so that nodes that lost each other at the same time don't
   * dial simultaneously.
   */
  #backoffMs({ rounds, wasPresent }: Seed, isAlone: boolean): number {
    if (isAlone) return searchDelayMs(rounds, this.#intervalMs, this.#random);
    if (!wasPresent) return searchDelayMs(rounds, maxBackoffMs, this.#random);
    const backoffMs = Math.min(this.#intervalMs * 2 ** (rounds - 1), maxBackoffMs);
    return backoffMs * (0.5 + this.#random());
  }
}

function areAllPresent(seed: Seed, presence: Presence): boolean {
  return seed.endpoints.every((endpoint) => presence.has(endpoint));
}
