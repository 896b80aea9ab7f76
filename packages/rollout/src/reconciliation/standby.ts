// See docs/internals/protocol/rollouts.md, "Nodes that are behind".

import {
  isOutOfService,
  mayBeInPool,
  nodesWithRelease,
  serviceKey,
} from '@tserf/agent/experimental';
import { type InventoryNode, isDrained, mayBeDown } from '@tserf/agent/plugin';
import type { NodeParts } from '../executor/executors.js';
import {
  askEach,
  isInMaintenance,
  liveNames,
  orTimeout,
  type RolloutHost,
  shuffled,
} from '../host/host.js';
import { Wakeup } from '../host/wakeup.js';
import { type PeerReport, substituteFor } from '../node-plan/standby.js';

/** How long a node that has started waits to hear from a peer, and how often it tries. */
const confirmMs = { limit: 10_000, retry: 250 };

/** How long a returning node stays out for a peer that seems to serve, but doesn't respond. */
const slowPeerMs = 120_000;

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
  /** Until when a slow peer counts as a substitute. */
  #slowPeerUntilMs = 0;

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.#host = parts.host;
    this.#wakeup = new Wakeup(parts.host);
  }

  /** Call this before the services are first declared. */
  async prepare(): Promise<void> {
    const { host, executors } = this.#parts;
    const nodes = await host.inventory();
    const own = nodes.find(({ name }) => name === host.self.name)?.services ?? [];
    // After a quick restart of the plugin, the node has not been away. But on a busy machine, an
    // agent that starts may join before its plugins are running.
    const wasAway = (service: string) =>
      own.some(({ name, doubt }) => name === service && doubt === 'no-plugin') &&
      this.#likelySubstitutes(service, nodes).length > 0;
    const shared = this.#servicesElsewhere(nodes);
    const services = this.#hasJoined ? shared.filter(wasAway) : shared;
    executors.changeStandby({ type: 'doubt', services });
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

  /** The services that other nodes run, and so may change while this one is away. */
  #servicesElsewhere(nodes: readonly InventoryNode[]): string[] {
    const others = nodes.filter(({ name }) => name !== this.#host.self.name);
    const running = others
      .flatMap(({ services }) => services)
      .filter(({ condition }) => condition !== 'empty');
    return [...new Set(running.map(({ name }) => name))];
  }

  async #confirm(): Promise<void> {
    const { host, executors } = this.#parts;
    this.#slowPeerUntilMs = host.nowMs() + slowPeerMs;
    try {
      await this.#awaitSpecs();
      await executors.observeNew();
    } finally {
      executors.changeStandby({ type: 'confirm' });
    }
    await executors.publish();
    // The member list may still be incomplete, so this node cannot tell yet whether it is the last.
    if (executors.standby.services.size > 0) await host.pause(roundMs);
  }

  /** Resolves once this node has a peer's specs, or none of its services can wait any longer. */
  async #awaitSpecs(): Promise<void> {
    const { host, executors, antiEntropy } = this.#parts;
    const untilMs = host.nowMs() + confirmMs.limit;
    let search: Promise<boolean> | undefined;
    while (executors.standby.services.size > 0) {
      if (this.#hasJoined) search ??= antiEntropy.search();
      const isComplete = search ? await orTimeout(host, confirmMs.retry, search) : false;
      if (isComplete) return;
      if (isComplete === false) {
        search = undefined;
        await this.#wakeup.sleep(confirmMs.retry);
      }
      if (host.nowMs() >= untilMs) await this.#returnUnserved();
    }
  }

  /** Ends the standby of the services that have no slow peer to rely on. */
  async #returnUnserved(): Promise<void> {
    const { host, executors } = this.#parts;
    const nodes = await host.inventory();
    const unserved = [...executors.standby.services].filter(
      (service) => this.#slowPeers(service, nodes).length === 0,
    );
    if (unserved.length === 0) return;
    executors.changeStandby({ type: 'return', services: unserved });
    await executors.publish();
  }

  async #round(): Promise<void> {
    const { host, executors } = this.#parts;
    if (isInMaintenance(host, host.self.name)) {
      if (executors.standby.isConfirmed) {
        const services = this.#servicesElsewhere(await host.inventory());
        executors.changeStandby({ type: 'doubt', services });
      }
      await executors.publish();
      return;
    }
    if (!executors.standby.isConfirmed) await this.#confirm();
    const services = [...executors.lags().keys()];
    if (services.length + executors.standby.services.size === 0) return;
    // Declare before asking. Of two nodes that fall behind together, at least one then sees that the
    // other is no substitute.
    await executors.publish();
    const nodes = await host.inventory();
    await Promise.all(services.map((service) => this.#decide(service, nodes)));
  }

  async #decide(service: string, nodes: readonly InventoryNode[]): Promise<void> {
    const { host, executors } = this.#parts;
    const substitute = await this.#findSubstitute(service, nodes);
    this.#substitutes.set(service, substitute);
    if (executors.standby.services.has(service) === (substitute !== undefined)) return;
    if (substitute === undefined) {
      executors.changeStandby({ type: 'return', services: [service] });
      host.log.info(`${service}: no longer drained, because no up-to-date node is serving`);
    } else {
      executors.changeStandby({ type: 'drain', services: [service] });
      host.log.info(`${service}: drained until it has caught up`);
    }
    await executors.publish();
  }

  async #findSubstitute(
    service: string,
    nodes: readonly InventoryNode[],
  ): Promise<string | undefined> {
    const { host, executors } = this.#parts;
    const candidates = this.#candidates(service, nodes);
    const last = candidates.filter(
      (name) => executors.standby.services.has(service) && name === this.#substitutes.get(service),
    );
    const rest = candidates.filter((name) => !last.includes(name)).slice(0, searchWidth);
    const silent = new Set([...last, ...rest]);
    for (const names of [last, rest]) {
      const reports = await this.#survey(service, names);
      for (const { node } of reports) silent.delete(node);
      const substitute = this.#choose(service, reports);
      if (substitute !== undefined) return substitute;
    }
    // A peer may have failed during the survey, so this needs the present inventory.
    return this.#slowPeers(service, await host.inventory()).find((name) => silent.has(name));
  }

  /** Returns the peers that keep a service on standby even if they don't respond. */
  #slowPeers(service: string, nodes: readonly InventoryNode[]): string[] {
    const { host, executors } = this.#parts;
    if (!executors.standby.services.has(service) || host.nowMs() >= this.#slowPeerUntilMs)
      return [];
    return this.#likelySubstitutes(service, nodes);
  }

  #choose(service: string, reports: readonly PeerReport[]): string | undefined {
    const { host, executors } = this.#parts;
    const lag = executors.lags().get(service)?.worst;
    const { availability: own, pools = [] } = host.leases.availability(service) ?? {};
    const others = reports.filter((other) => pools.every((pool) => mayBeInPool(other, pool)));
    const isOut = executors.standby.services.has(service) || isOutOfService(own);
    const holder = host.leases.holderOf([serviceKey(service)]);
    const isOwnLease = holder?.isPreemptible && holder.coordinator === host.self.name;
    const isReliedOn = holder !== undefined && !isOwnLease;
    return lag && substituteFor({ lag, isOut, isReliedOn, others });
  }

  /** Returns the other live nodes of a service, starting with the likeliest substitutes. */
  #candidates(service: string, nodes: readonly InventoryNode[]): string[] {
    const likely = new Set(this.#likelySubstitutes(service, nodes));
    return shuffled(this.#host, this.#peers(service, nodes))
      .map(({ name }) => name)
      .sort((one, other) => Number(likely.has(other)) - Number(likely.has(one)));
  }

  /** Returns the peers that serve and are up to date, going by their tags and the inventory. */
  #likelySubstitutes(service: string, nodes: readonly InventoryNode[]): string[] {
    return this.#peers(service, nodes)
      .filter(({ services }) => !services.find(({ name }) => name === service)?.isBehind)
      .map(({ name }) => name)
      .filter((name) => this.#isRouted(name, service));
  }

  #peers(service: string, nodes: readonly InventoryNode[]): InventoryNode[] {
    const host = this.#host;
    // A maintenance expires by its node's clock, so only that node's reply tells whether it serves.
    const isRetired = (name: string) => host.leases.recordOf(name)?.type === 'retired';
    return nodesWithRelease(nodes, service).filter(
      ({ name, isAlive }) => isAlive && name !== host.self.name && !isRetired(name),
    );
  }

  async #survey(service: string, names: readonly string[]): Promise<PeerReport[]> {
    const scope = { keys: [serviceKey(service)], services: [service] };
    const ask = (name: string) => this.#host.askAgent(name, 'survey', scope);
    // A lost message must not end a drain. But retries age the other replies, which must not start one.
    const tries = this.#parts.executors.standby.services.has(service) ? 3 : 1;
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
