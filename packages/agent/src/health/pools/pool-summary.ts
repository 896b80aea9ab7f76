// See docs/internals/protocol/pools.md, "Status".

import { FlappingServers } from './flapping.js';
import type { PoolReading, PoolServer, PublishedPool } from './pool.js';

/**
 * Trouble is published once it has lasted five seconds, which a restart or reload doesn't. Readings
 * that start that far apart may end a little closer together.
 */
const lastingMs = 4_900;

type Unused = PublishedPool['unused'][number];

/** What the cluster looks like at the time of a reading. */
export interface PoolSurroundings {
  readonly nowMs: number;
  /** The members that serve the pool's service, going by their tags. */
  readonly serving: ReadonlySet<string>;
  /** Returns the nodes that run the pool's service. */
  nodesWithService(): readonly string[];
  /** Returns those of them that any pool lists as rejected or excluded. */
  nodesLeftOut(): readonly string[];
}

/** Reduces the readings of one pool to what lasts, which the other nodes are told. It is pure. */
export class PoolSummary {
  /** Undefined until there is something to say. */
  published: Omit<PublishedPool, 'isTruncated'> | undefined;
  readonly #name: string;
  readonly #flapping = new FlappingServers();
  #lastUpMs: number;
  #unusedSinceMs: ReadonlyMap<string, number> = new Map();
  /** Whether the balancer has judged its servers since it, or this agent, has started. */
  #hasJudged = false;

  constructor(name: string, nowMs: number) {
    this.#name = name;
    this.#lastUpMs = nowMs;
  }

  add(reading: PoolReading, surroundings: PoolSurroundings): void {
    const { nowMs, serving } = surroundings;
    if (reading.state !== 'up') {
      if (nowMs - this.#lastUpMs < lastingMs) return;
      this.#hasJudged = false;
      this.#unusedSinceMs = new Map();
      // A balancer that is only slow to answer goes on routing as before.
      this.#publish(reading, [], reading.state === 'unknown' ? this.published?.kept : undefined);
      return;
    }
    this.#lastUpMs = nowMs;
    const offered = reading.servers.filter(({ node }) => serving.has(node));
    const candidates = this.#flapping.steady(offered, nowMs);
    const unused = this.#lasting(this.#unusedAmong(candidates, reading, surroundings), nowMs);
    const listed = new Set(unused.map(({ node }) => node));
    const isDecided = candidates.every(({ node }) => listed.has(node));
    if (candidates.length > 0)
      this.#hasJudged ||= isDecided || candidates.some(({ state }) => state === 'used');
    const kept = isDecided ? this.#keptAmong(reading, surroundings) : undefined;
    // An empty list would say that all is well, just when someone checks whether a restart helped.
    if (this.#hasJudged || isDecided) this.#publish(reading, unused, kept);
    else this.#publish({ ...reading, state: 'unknown', reason: 'it uses no server yet' }, []);
  }

  #publish(reading: PoolReading, unused: readonly Unused[], kept?: readonly string[]): void {
    const { service, state, sites } = reading;
    const before = this.published;
    // The first reason stays, because one that contains a time or a count would churn the entry.
    const reason = state !== 'up' && (before?.state === state ? before.reason : reading.reason);
    this.published = {
      name: this.#name,
      ...(service && { service }),
      state,
      ...(reason && { reason }),
      unused,
      ...(kept && { kept }),
      ...(sites && { sites }),
    };
  }

  #unusedAmong(
    candidates: readonly PoolServer[],
    { service, servers }: Extract<PoolReading, { state: 'up' }>,
    { serving, nodesWithService, nodesLeftOut }: PoolSurroundings,
  ): Unused[] {
    const unused = candidates.flatMap(({ node, state, reason }): Unused[] => {
      if (state === 'used') return [];
      if (state === 'checking') return this.published?.unused.filter(isNamed(node)) ?? [];
      if (state === 'removed') return [{ node, state: 'rejected', reason: notAdded }];
      return [{ node, state, ...(reason && { reason }) }];
    });
    if (service === undefined) return unused;
    // Nodes that the pool doesn't select are only worth listing while they would hide an outage, or
    // while its silence would overrule another pool.
    const hasUsableServer = unused.length < candidates.length;
    const others = (hasUsableServer ? nodesLeftOut() : nodesWithService())
      .filter((node) => serving.has(node) && !servers.some(isNamed(node)))
      .map((node): Unused => ({ node, state: 'unselected', reason: 'it is not in the pool' }));
    return [...unused, ...others];
  }

  #keptAmong(
    { service, servers }: Extract<PoolReading, { state: 'up' }>,
    { serving }: PoolSurroundings,
  ): string[] | undefined {
    if (service === undefined) return undefined;
    // A server that moves to another port may be `checking` for a moment, and gets requests meanwhile.
    const isUsed = ({ node, state }: PoolServer) =>
      state === 'used' || (state === 'checking' && this.published?.kept?.includes(node));
    return servers
      .filter((each) => isUsed(each) && !serving.has(each.node))
      .map(({ node }) => node);
  }

  #lasting(unused: readonly Unused[], nowMs: number): Unused[] {
    const sinceMs = (node: string) => this.#unusedSinceMs.get(node) ?? nowMs;
    this.#unusedSinceMs = new Map(unused.map(({ node }) => [node, sinceMs(node)]));
    const before = new Map(this.published?.unused.map((server) => [server.node, server]));
    return unused
      .filter(({ node }) => nowMs - sinceMs(node) >= lastingMs)
      .map((server) => {
        const first = before.get(server.node);
        return first?.state === server.state && first.reason !== notAdded ? first : server;
      });
  }
}

const notAdded = 'it has not been added';

function isNamed(name: string) {
  return ({ node }: { readonly node: string }) => node === name;
}
