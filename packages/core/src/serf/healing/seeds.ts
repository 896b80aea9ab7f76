import { choose, type Random } from '../../swim/random.js';
import { type Endpoint, formatEndpoint } from '../../wire/endpoint.js';

/** An address from the configuration, and its state. */
interface Seed {
  /** The result of the last look-up. */
  endpoints: readonly Endpoint[];
  /** When the seed may be looked up and contacted again. */
  nextMs: number;
  /** Rounds in a row in which a member was missing at the seed's addresses. */
  rounds: number;
  isLookedUp: boolean;
}

/** The addresses of the present members. */
export interface Presence {
  /** Live members, this node included. */
  readonly members: number;
  has(endpoint: Endpoint): boolean;
}

/** More addresses than this are a mistake. */
const seedLimit = 256;

/** Seeds whose members are all present are looked up at this interval, because a name can change its addresses. */
const longestPauseMs = 600_000;

/**
 * About this many members of a partition contact a missing seed in each round. One might not be enough, because it may
 * be unable to reach the seed.
 */
const seekersPerRound = 2;

/** Limits the addresses of one seed that are contacted in a round. */
const contactsPerRound = 3;

/**
 * The addresses that this node was told to join. When a member is missing there, the node looks the address up again
 * and contacts it, with growing pauses and without end. Serf contacts them once. An answer does not lengthen the pauses,
 * because it may come from a node that is leaving.
 */
export class Seeds {
  readonly #random: Random;
  readonly #firstPauseMs: number;
  readonly #byAddress = new Map<string, Seed>();

  /** `firstPauseMs` is the pause after the first round. It doubles with each round. */
  constructor(addresses: readonly string[], random: Random, firstPauseMs = 30_000) {
    this.#random = random;
    this.#firstPauseMs = firstPauseMs;
    for (const address of addresses.slice(0, seedLimit))
      this.#byAddress.set(address, { endpoints: [], nextMs: 0, rounds: 0, isLookedUp: false });
  }

  get size(): number {
    return this.#byAddress.size;
  }

  /** The seeds to look up now. Each stays out until `found` is called for it. */
  due(presence: Presence, nowMs: number): string[] {
    const due: string[] = [];
    for (const [address, seed] of this.#byAddress) {
      if (seed.isLookedUp || nowMs < seed.nextMs) continue;
      // Other members miss the same seed, so only some of them look for it.
      const isMissed = seed.endpoints.length > 0 && !isAllThere(seed, presence);
      if (isMissed && this.#random() > seekersPerRound / presence.members) continue;
      seed.isLookedUp = true;
      due.push(address);
    }
    return due;
  }

  /** Takes the result of a look-up, `undefined` if it failed. Returns the endpoints to contact. */
  found(
    address: string,
    endpoints: readonly Endpoint[] | undefined,
    presence: Presence,
    nowMs: number,
  ): Endpoint[] {
    const seed = this.#byAddress.get(address);
    if (seed === undefined) return [];
    seed.isLookedUp = false;
    if (endpoints !== undefined) seed.endpoints = endpoints;
    if (seed.endpoints.length > 0 && isAllThere(seed, presence)) {
      seed.rounds = 0;
      seed.nextMs = nowMs + longestPauseMs;
      return [];
    }
    seed.rounds += 1;
    seed.nextMs = nowMs + this.#pauseMs(seed.rounds);
    return choose(contactsPerRound, seed.endpoints, (each) => !presence.has(each), this.#random);
  }

  /** A member left or failed. If it was at a seed's address, the seed is contacted soon. */
  missed(endpoint: Endpoint, nowMs: number): void {
    const gone = formatEndpoint(endpoint);
    for (const seed of this.#byAddress.values()) {
      if (!seed.endpoints.some((each) => formatEndpoint(each) === gone)) continue;
      seed.rounds = 0;
      seed.nextMs = Math.min(seed.nextMs, nowMs + this.#firstPauseMs);
    }
  }

  /**
   * Between 0.5 and 1.5 times the pause of the round, so that nodes that lost each other at the same time do not dial
   * at the same time.
   */
  #pauseMs(rounds: number): number {
    const pauseMs = Math.min(this.#firstPauseMs * 2 ** (rounds - 1), longestPauseMs);
    return pauseMs * (0.5 + this.#random());
  }
}

function isAllThere(seed: Seed, presence: Presence): boolean {
  return seed.endpoints.every((endpoint) => presence.has(endpoint));
}
