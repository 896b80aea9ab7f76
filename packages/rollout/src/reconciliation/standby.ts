// See docs/internals/protocol/rollouts.md, "Nodes that are behind".

import {
  isOutOfService,
  mayBeInPool,
  nodesWithRelease,
  type ServiceAvailability,
  serviceKey,
} from '@tserf/agent/experimental';
import { type InventoryNode, isDrained, mayBeDown } from '@tserf/agent/plugin';
import type { NodeParts } from '../executor/executors.js';
import type { Lag } from '../executor/lag.js';
import {
  askEach,
  isInMaintenance,
  liveNames,
  orTimeout,
  type RolloutHost,
  shuffled,
} from '../host/host.js';
import { Wakeup } from '../host/wakeup.js';

/** What decides whether a node that is behind stays out of rotation. */
interface StandbyFacts {
  readonly lag: Lag;
  /** Whether this node gets no requests at the moment, for any reason. */
  readonly isOut: boolean;
  /** Whether a rollout, a command or another node has leased this one, and may count on it. */
  readonly isReliedOn: boolean;
  /** Fresh reports from other nodes of the service that are in all of this node's pools. */
  readonly others: readonly PeerReport[];
}

interface PeerReport {
  readonly node: string;
  readonly availability: ServiceAvailability;
  readonly pools: readonly string[] | undefined;
  readonly isBehind: boolean;
  /** Whether its tags keep it in rotation. */
  readonly isRouted: boolean;
}

/**
 * Returns the up-to-date node that serves in place of one that is behind. Without a substitute, the
 * node that is behind has to serve.
 */
function substituteFor({ lag, isOut, isReliedOn, others }: StandbyFacts): string | undefined {
  if (!isOut && (isReliedOn || lag === 'diverged' || lag === 'unleased')) return undefined;
  const current = others.filter((other) => !other.isBehind && other.availability === 'serving');
  // Changing the tags of many nodes must not put all the load on a few.
  if (!isOut && lag === 'reassigned' && 2 * current.length < others.length + 1) return undefined;
  // It takes less to stay out than to go out, so a substitute's reload or restart causes no flapping.
  const isEnough = ({ availability, isRouted }: PeerReport) =>
    availability === 'serving' ||
    (isOut && (availability === 'pending' || (availability === 'changing' && isRouted)));
  return others.find((other) => !other.isBehind && isEnough(other))?.node;
}

/** How long a node that has started waits to hear from a peer, and how often it tries. */
const confirmMs = { limit: 10_000, retry: 250 };

const roundMs = 2_000;

/** The number of nodes that are asked in the search for a substitute. */
const searchWidth = 8;

/** Keeps the services that are behind on this node drained while other nodes can serve them. */
export class Standby {
  readonly #parts: NodeParts;
  readonly #host: RolloutHost;
  readonly #wakeup: Wakeup;
  /** The last substitute for each service, which is asked first. */
  readonly #substitutes = new Map<string, string | undefined>();

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.#host = parts.host;
    this.#wakeup = new Wakeup(parts.host);
  }

  /** Call this before the services are first declared. */
  async prepare(): Promise<void> {
    await this.#doubt();
    // If only the plugin is starting, the node has not been away.
    if (this.#hasJoined) this.#parts.executors.isConfirmed = true;
  }

  start(): void {
    const wait = () => this.#wakeup.sleep(roundMs);
    void this.#host.supervise('standby', () => this.#round(), { wait });
  }

  /** Called when the desired state or the members have changed. */
  wake(): void {
    this.#wakeup.notify();
  }

  get #hasJoined(): boolean {
    return liveNames(this.#host).some((name) => name !== this.#host.self.name);
  }

  /** Puts the services that other nodes run too on standby, since this one may miss a rollout. */
  async #doubt(): Promise<void> {
    const { host, executors } = this.#parts;
    for (const { name, services } of await host.inventory())
      for (const service of name === host.self.name ? [] : services)
        if (service.condition !== 'empty') executors.onStandby.add(service.name);
    executors.isConfirmed = executors.onStandby.size === 0;
  }

  async #confirm(): Promise<void> {
    const { host, executors, antiEntropy } = this.#parts;
    const untilMs = host.nowMs() + confirmMs.limit;
    try {
      while (host.nowMs() < untilMs) {
        const leftMs = untilMs - host.nowMs();
        if (this.#hasJoined && (await orTimeout(host, leftMs, antiEntropy.search()))) break;
        await this.#wakeup.sleep(confirmMs.retry);
      }
      await Promise.all(executors.openExpected().map(({ condition }) => condition.update()));
    } finally {
      executors.isConfirmed = true;
    }
    await executors.publish();
    // The member list may still be incomplete, so this node cannot tell yet whether it is the last.
    if (executors.onStandby.size > 0) await host.pause(roundMs);
  }

  async #round(): Promise<void> {
    const { host, executors } = this.#parts;
    if (isInMaintenance(host, host.self.name)) {
      if (executors.isConfirmed) await this.#doubt();
      await executors.publish();
      return;
    }
    if (!executors.isConfirmed) await this.#confirm();
    const services = [...executors.lags().keys()];
    if (services.length + executors.onStandby.size === 0) return;
    // Declare before asking. Of two nodes that fall behind together, at least one then sees that the
    // other is no substitute.
    await executors.publish();
    const nodes = await host.inventory();
    await Promise.all(services.map((service) => this.#decide(service, nodes)));
  }

  async #decide(service: string, nodes: readonly InventoryNode[]): Promise<void> {
    const { host, executors } = this.#parts;
    const candidates = this.#candidates(service, nodes);
    const last = candidates.filter(
      (name) => executors.onStandby.has(service) && name === this.#substitutes.get(service),
    );
    const rest = candidates.filter((name) => !last.includes(name)).slice(0, searchWidth);
    const substitute =
      this.#choose(service, await this.#survey(service, last)) ??
      this.#choose(service, await this.#survey(service, rest));
    this.#substitutes.set(service, substitute);
    if (executors.onStandby.has(service) === (substitute !== undefined)) return;
    if (substitute === undefined) {
      executors.onStandby.delete(service);
      host.log.info(`${service}: no longer drained, because no up-to-date node is serving`);
    } else {
      executors.onStandby.add(service);
      host.log.info(`${service}: drained until it has caught up`);
    }
    await executors.publish();
  }

  #choose(service: string, reports: readonly PeerReport[]): string | undefined {
    const { host, executors } = this.#parts;
    const lag = executors.lags().get(service)?.worst;
    const { availability: own, pools = [] } = host.leases.availability(service) ?? {};
    const others = reports.filter((other) => pools.every((pool) => mayBeInPool(other, pool)));
    const isOut = executors.onStandby.has(service) || isOutOfService(own);
    const holder = host.leases.holderOf([serviceKey(service)]);
    const isOwnLease = holder?.isPreemptible && holder.coordinator === host.self.name;
    const isReliedOn = holder !== undefined && !isOwnLease;
    return lag && substituteFor({ lag, isOut, isReliedOn, others });
  }

  /** Returns the other live nodes of a service, starting with the likeliest substitutes. */
  #candidates(service: string, nodes: readonly InventoryNode[]): string[] {
    const host = this.#host;
    const others = nodesWithRelease(nodes, service).filter(
      ({ name, isAlive }) => isAlive && name !== host.self.name && !host.leases.recordOf(name),
    );
    const isLikely = ({ name, services }: InventoryNode) =>
      this.#isRouted(name, service) && !services.find((each) => each.name === service)?.isBehind;
    return shuffled(host, others)
      .sort((one, other) => Number(isLikely(other)) - Number(isLikely(one)))
      .map(({ name }) => name);
  }

  async #survey(service: string, names: readonly string[]): Promise<PeerReport[]> {
    const scope = { keys: [serviceKey(service)], services: [service] };
    const ask = (name: string) => this.#host.askAgent(name, 'survey', scope);
    // A lost message must not end a drain. But retries age the other replies, which must not start one.
    const tries = this.#parts.executors.onStandby.has(service) ? 3 : 1;
    const { replies } = await askEach(names, ask, { tries });
    return [...replies].flatMap(([node, { reply }]) => {
      const { availability, pools, isBehind = false } = reply?.services[0] ?? {};
      const isRouted = this.#isRouted(node, service);
      return availability === undefined ? [] : { node, availability, pools, isBehind, isRouted };
    });
  }

  #isRouted(node: string, service: string): boolean {
    const tags = this.#host.member(node)?.tags ?? {};
    return !isDrained(tags, service) && !mayBeDown(tags, service);
  }
}
