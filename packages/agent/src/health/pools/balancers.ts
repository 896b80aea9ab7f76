import { isDeepStrictEqual } from 'node:util';
import type { Asker } from '@tserf/client';
import type { LogLevel, Tags } from '@tserf/core';
import { after, byCodePoint, errorText, type Timer, within } from '@tserf/core/internal';
import { downTag } from '../../node/tags/down-tag.js';
import { drainTag } from '../../node/tags/drain-tag.js';
import { portsTag, publishedPorts } from '../../node/tags/ports-tag.js';
import { isLoopbackOnly } from './loopback.js';
import {
  mayRoute,
  type PoolAnswer,
  type PublishedPool,
  reportedPoolLimits,
  titleOf,
  withSay,
} from './pool.js';
import {
  isConfirming,
  isExcluding,
  isWithdrawn,
  type ObservedRouting,
  type PoolView,
  type Routing,
  routingOf,
} from './routing.js';

/** A node whose inventory entry lists pools. */
export interface Balancer {
  readonly name: string;
  readonly isAlive: boolean;
  readonly hasShutDown?: boolean | undefined;
  readonly isInMaintenance?: boolean | undefined;
  readonly pools: readonly PublishedPool[];
}

interface AskedBalancer extends Balancer {
  /** A balancer without a say may still route requests. */
  readonly hasSay: boolean;
}

export interface BalancersHost extends Pick<Asker, 'ask'> {
  /** The name of this node. */
  readonly node: string;
  /** The balancers that are alive or expected back. */
  balancers(): readonly Balancer[];
  /** Asks this node's own pools about this node. Never rejects. */
  askOwnPools(service: string): Promise<readonly PoolAnswer[]>;
  log(level: LogLevel, text: string): void;
}

/** A service's balancers beyond this number aren't asked, and count as silent. */
const askedLimit = 16;

/** The answers must arrive within the 1.5 s that a lease request waits for checks. */
const replyLimitMs = 1_200;

/** How often a node asks while it waits for a balancer to take it out or to put it back. */
const followMs = 1_000;

/** How long an answer stands in for a fresh one. */
const reuseMs = 3_000;

/** Answers that are further apart than this don't belong to the same wait. */
const continuityMs = 60_000;

interface Memory {
  /** The balancers that last answered while the service was out, and if they'd put it back. */
  readonly removedBy: Map<string, { readonly isRestoredOnStop: boolean }>;
  latest?:
    | { readonly routing: Routing; readonly sinceMs: number; readonly atMs: number }
    | undefined;
  /** When this node's tags last began or ceased to withdraw the service. */
  turnedMs: number;
  /** When the service last changed, and when the last query began that a pool has confirmed. */
  changedMs: number;
  confirmedMs?: number;
  /** Whether any pool may be meant to send this node requests, going by the last answers. */
  isWanted?: boolean;
  /** The titles of the pools whose last answer was that they don't select this node. */
  outside?: ReadonlySet<string> | undefined;
  followUp?: Timer;
  isRefreshing?: boolean;
}

/** Asks the load balancers about this node. See docs/internals/protocol/pools.md, "Routing". */
export class Balancers {
  readonly #host: BalancersHost;
  /** By service. Only this node's own services that have a pool get an entry. */
  readonly #memories = new Map<string, Memory>();
  #tags: Tags = {};
  #isStopped = false;

  constructor(host: BalancersHost) {
    this.#host = host;
  }

  /** Asks about each service that leaves or returns, to learn which balancers have noticed. */
  tagsAnnounced(tags: Tags, services: readonly string[]): void {
    const before = this.#tags;
    this.#tags = tags;
    for (const [service, memory] of this.#memories)
      if (!isDeepStrictEqual(selectionFacts(tags, service), selectionFacts(before, service)))
        memory.outside = undefined;
    for (const service of services) {
      if (isWithdrawn(tags, service) === isWithdrawn(before, service)) continue;
      const memory = this.#memoryOf(service);
      memory.turnedMs = performance.now();
      memory.latest = undefined;
      void this.ask(service);
    }
  }

  /** Call this when another instance of a service is to get the visitors. */
  forgetConfirmation(service: string): void {
    const memory = this.#memories.get(service);
    if (memory !== undefined) memory.changedMs = performance.now();
  }

  /**
   * Returns the latest answer, if it is recent. While there is a sign that a pool leaves this node
   * out, it also asks again in the background, so that a caller who polls finds out.
   */
  recent(service: string): ObservedRouting | undefined {
    const memory = this.#memories.get(service);
    const { latest, turnedMs = 0 } = memory ?? {};
    const nowMs = performance.now();
    const ageMs = nowMs - (latest?.atMs ?? Number.NEGATIVE_INFINITY);
    const wasLeftOut = latest !== undefined && isLeftOut(latest.routing);
    if (ageMs > reuseMs && (wasLeftOut || this.#isListedAsUnused(service)))
      void this.#refresh(service);
    if (latest === undefined || ageMs > (wasLeftOut ? continuityMs : reuseMs)) return undefined;
    return {
      ...latest.routing,
      isUnused: latest.routing.isUnused && ageMs <= reuseMs,
      forMs: nowMs - latest.sinceMs,
      sinceReturnMs: nowMs - turnedMs,
      lacksConfirmation: memory !== undefined && lacksConfirmation(memory),
    };
  }

  /** See `ServiceReport.pools`. */
  poolsOf(service: string): string[] | undefined {
    const titles = balancersOf(service, this.#host.balancers())
      .flatMap((balancer) => viewsOf(service, balancer))
      .filter((view) => view.service === service)
      .map(titleOf);
    if (titles.length === 0) return undefined;
    return titles
      .sort(byCodePoint)
      .slice(0, reportedPoolLimits.count)
      .filter((title) => !this.#memories.get(service)?.outside?.has(title))
      .map((title) => title.slice(0, reportedPoolLimits.nameLength));
  }

  /** Asks the service's balancers now. Takes at most 1.5 s, and never rejects. */
  async ask(service: string): Promise<Routing> {
    const balancers = balancersOf(service, this.#host.balancers());
    if (balancers.length === 0 || this.#isStopped) {
      this.#memories.get(service)?.followUp?.cancel();
      this.#memories.delete(service);
      return routingOf(service, this.#tags, []);
    }
    const askedMs = performance.now();
    const views = await Promise.all((await this.#viewsOf(service, balancers)).map(probed));
    const memory = this.#memoryOf(service);
    const own = views.filter((view) => view.service === service);
    const isOut = isWithdrawn(this.#tags, service);
    noteRemovals(memory, own, isOut);
    if (own.some(isConfirming)) memory.confirmedMs = Math.max(askedMs, memory.confirmedMs ?? 0);
    const isOutside = (view: PoolView) =>
      view.state === 'up' ? view.server === undefined : memory.outside?.has(titleOf(view));
    memory.isWanted = own.some((view) => !isOutside(view) && !isExcluding(view, isOut));
    memory.outside = new Set(own.filter(isOutside).map(titleOf));
    const routing = routingOf(
      service,
      this.#tags,
      views.map((view) => ({ ...view, removal: removalOf(view, memory, balancers) })),
    );
    noteRouting(memory, routing, performance.now());
    memory.followUp?.cancel();
    if (!this.#isStopped && needsFollowUp(memory, isOut))
      memory.followUp = after(followMs, () => void this.ask(service));
    return routing;
  }

  /** Like `ask`, as if the pools had already followed the service to another port. */
  async foresee(service: string, port: number): Promise<Routing> {
    const balancers = balancersOf(service, this.#host.balancers());
    const views = (await this.#viewsOf(service, balancers)).map((view) => {
      const { server } = view;
      if (!server?.followsPort || server.address === undefined) return view;
      return { ...view, server: { ...server, address: { ...server.address, port } } };
    });
    const tags = { ...this.#tags, [portsTag]: `${service}:${port}` };
    return routingOf(service, tags, await Promise.all(views.map(probed)));
  }

  stop(): void {
    this.#isStopped = true;
    for (const { followUp } of this.#memories.values()) followUp?.cancel();
  }

  #isListedAsUnused(service: string): boolean {
    return this.#host
      .balancers()
      .flatMap(({ pools }) => pools.filter((pool) => pool.service === service))
      .some(({ unused }) => unused.some(({ node }) => node === this.#host.node));
  }

  async #refresh(service: string): Promise<void> {
    const memory = this.#memoryOf(service);
    if (memory.isRefreshing) return;
    memory.isRefreshing = true;
    await this.ask(service);
    memory.isRefreshing = false;
  }

  #memoryOf(service: string): Memory {
    const memory = this.#memories.get(service) ?? {
      removedBy: new Map(),
      turnedMs: Number.NEGATIVE_INFINITY,
      changedMs: Number.NEGATIVE_INFINITY,
    };
    this.#memories.set(service, memory);
    return memory;
  }

  async #viewsOf(service: string, balancers: readonly AskedBalancer[]): Promise<PoolView[]> {
    const { node } = this.#host;
    const others = balancers.flatMap(({ name, isAlive }) => (isAlive && name !== node ? name : []));
    const isBalancer = balancers.some(({ name }) => name === node);
    const [own, answers] = await Promise.all([
      isBalancer ? within(replyLimitMs, this.#host.askOwnPools(service), []) : [],
      this.#askOthers(service, others),
    ]);
    answers.set(node, own);
    return balancers.flatMap((each) => viewsOf(service, each, answers.get(each.name)));
  }

  async #askOthers(service: string, nodes: readonly string[]) {
    const options = { nodes: nodes.slice(0, askedLimit), timeoutMs: replyLimitMs };
    const answers = new Map<string, readonly PoolAnswer[]>();
    if (nodes.length === 0) return answers;
    try {
      // Loaded on demand, because its schemas need zod.
      const { poolsQuery } = await import('./protocol.js');
      for await (const reply of this.#host.ask(poolsQuery, { service }, options))
        if (reply.status === 'ok') answers.set(reply.from, reply.output);
    } catch (error) {
      this.#host.log('DEBUG', `agent: Cannot ask the balancers of ${service}: ${errorText(error)}`);
    }
    return answers;
  }
}

/** The service's own balancers, and then, if there are any, those that may route it as well. */
function balancersOf(service: string, all: readonly Balancer[]): AskedBalancer[] {
  const possible = all.filter(({ pools }) => pools.some((pool) => mayRoute(pool, service)));
  const own = withSay(
    possible.filter(({ pools }) => pools.some((pool) => pool.service === service)),
  );
  if (own.length === 0) return [];
  return [...new Set([...own, ...possible])].map((each) => ({
    ...each,
    hasSay: own.includes(each),
  }));
}

/** A pool that is listed but hasn't answered, as while its plugin restarts, is `unknown`. */
function viewsOf(
  service: string,
  { name: balancer, pools, hasSay }: AskedBalancer,
  answers: readonly PoolAnswer[] = [],
): PoolView[] {
  const silent = pools
    .filter((pool) => !answers.some((it) => it.name === pool.name && it.service === pool.service))
    .map((pool): PoolAnswer => ({ name: pool.name, service: pool.service, state: 'unknown' }));
  return [...answers, ...silent]
    .filter((pool) => mayRoute(pool, service))
    .map((pool) => ({ ...pool, balancer, service: hasSay ? pool.service : undefined }));
}

/** Returns what a pool may select this node by. A rollout changes the rest. */
function selectionFacts(tags: Tags, service: string) {
  const { [drainTag]: _drain, [downTag]: _down, [portsTag]: _ports, ...others } = tags;
  return { others, hasPort: publishedPorts(tags).has(service) };
}

function lacksConfirmation({ isWanted = false, confirmedMs, changedMs }: Memory): boolean {
  return isWanted && (confirmedMs === undefined || confirmedMs < changedMs);
}

function isLeftOut({ state }: Routing): boolean {
  return state === 'unreachable' || state === 'rejected' || state === 'excluded';
}

/** The balancer may have no checks, or may not have run one since the service restarted. */
async function probed(view: PoolView): Promise<PoolView> {
  const address = view.server?.address;
  if (address === undefined || view.service === undefined) return view;
  return { ...view, isLoopbackOnly: await isLoopbackOnly(address.host, address.port) };
}

function noteRemovals({ removedBy }: Memory, views: readonly PoolView[], isOut: boolean): void {
  for (const name of new Set([...removedBy.keys(), ...views.map(({ balancer }) => balancer)])) {
    const pools = views.filter(({ balancer }) => balancer === name);
    if (pools.some(({ state }) => state === 'unknown')) continue;
    // A pool that still uses a withdrawn server is about to remove it, and may not get to say so.
    const removed = pools.filter(({ server }) => server && (isOut || server.state === 'removed'));
    const isRestoredOnStop = removed.every(({ server }) => server?.isRestoredOnStop);
    if (removed.length === 0) removedBy.delete(name);
    else removedBy.set(name, { isRestoredOnStop });
  }
}

function removalOf(
  { balancer, state }: PoolView,
  { removedBy }: Memory,
  balancers: readonly Balancer[],
): PoolView['removal'] {
  const removal = removedBy.get(balancer);
  if (state !== 'unknown' || removal === undefined) return undefined;
  const hasShutDown = balancers.find(({ name }) => name === balancer)?.hasShutDown;
  return hasShutDown && removal.isRestoredOnStop ? 'restored' : 'stranded';
}

function noteRouting(memory: Memory, routing: Routing, atMs: number): void {
  const { latest } = memory;
  // These states share one time limit, so that a succession of them cannot stall a rollout.
  const isWaiting = ({ state }: Routing) => ['pending', 'stranded', 'restored'].includes(state);
  const hasLasted =
    latest !== undefined && isWaiting(latest.routing) && atMs - latest.atMs < continuityMs;
  memory.latest = { routing, atMs, sinceMs: hasLasted ? latest.sinceMs : atMs };
}

/** Whether `removedBy` may become outdated without a change of this node's tags. */
function needsFollowUp({ removedBy }: Memory, isOut: boolean): boolean {
  return [...removedBy.values()].some(({ isRestoredOnStop }) => !isOut || isRestoredOnStop);
}
