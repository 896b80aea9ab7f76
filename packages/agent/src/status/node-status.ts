import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { MemberEvent } from '@tserf/core';
import { tserfVersion } from '@tserf/core/internal';
import type { Balancer } from '../health/pools/balancers.js';
import type { Warning } from '../health/protocol.js';
import type { Agent } from '../node/agent.js';
import { askerOf } from '../node/declared-queries.js';
import { stateWarning } from '../state/state-files.js';
import { nextSecond } from '../system/aligned-delay.js';
import { realClock } from '../system/clock.js';
import { dataDirOf } from '../system/data-dir.js';
import { balancerNodes, clusterStatus, inventoryNodes } from './cluster-status.js';
import type { InventoryOptions, KnownNode, StatusFacts } from './facts.js';
import type { Inventory, InventoryHost } from './inventory/inventory.js';
import type { OwnWarnings, WarningSources } from './own-warnings.js';
import type { ClusterStatus, InventoryNode } from './protocol.js';
import type { StatusConfig } from './settings.js';

/** What the status needs from the other parts of an agent. */
export interface StatusSources
  extends WarningSources,
    Pick<
      InventoryHost,
      'records' | 'services' | 'pools' | 'isExpected' | 'plugins' | 'arePluginsRunning'
    > {
  /** See `StatusFacts.hasJoined`. */
  hasJoined(): Promise<boolean>;
}

/**
 * Gathers the facts for `clusterStatus` on a running agent. An agent opens the inventory only if it
 * has a plugin or hears from an agent that has one, so a cluster without plugins sends no more
 * traffic than a Serf cluster.
 */
export class NodeStatus {
  /** Called whenever the status has been computed. */
  onStatus: ((status: ClusterStatus) => void) | undefined;
  readonly #agent: Agent<StatusConfig>;
  readonly #sources: StatusSources;
  readonly #path: string;
  readonly #stopping = new AbortController();
  #opening: Promise<Inventory> | undefined;
  #inventory: Inventory | undefined;
  #openingWarnings: Promise<OwnWarnings> | undefined;
  #warnings: OwnWarnings | undefined;
  #previous: ClusterStatus | undefined;

  constructor(agent: Agent<StatusConfig>, sources: StatusSources) {
    this.#agent = agent;
    this.#sources = sources;
    this.#path = join(dataDirOf(agent.config), '.inventory');
    agent.warn = (name, message) => void this.warn(name, message);
    agent.stateFiles.publishWarnings((message) => void this.warn(stateWarning, message));
    agent.subscribe((event) => {
      if ('members' in event) this.#membersChanged(event);
    });
  }

  async read(): Promise<ClusterStatus> {
    await this.#inventoryIfAny();
    (await this.#ownWarnings()).refresh();
    return this.#compute(await this.#sources.hasJoined());
  }

  /** Computes the status for `onStatus`, because a grace period may have ended. */
  refresh(): void {
    this.#compute();
  }

  /** The nodes that are alive or expected back, and what they run. */
  async nodes({ syncWith = [] }: InventoryOptions = {}): Promise<InventoryNode[]> {
    await (await this.#inventoryIfAny())?.replicator.syncNow(syncWith);
    return inventoryNodes(this.#facts());
  }

  /** The names of the nodes whose entry lists a service, as far as they are known by now. */
  nodesWith(service: string): string[] {
    return (this.#inventory?.nodes() ?? [])
      .filter(({ services }) => services.some(({ name }) => name === service))
      .map(({ node }) => node);
  }

  /** The names of the nodes that any pool of a service lists as rejected or excluded. */
  nodesLeftOut(service: string): string[] {
    const servers = (this.#inventory?.nodes() ?? [])
      .flatMap(({ pools = [] }) => pools.filter((pool) => pool.service === service))
      .flatMap(({ unused }) => unused.filter(({ state }) => state !== 'unselected'));
    return [...new Set(servers.map(({ node }) => node))];
  }

  /** The nodes that maintain pools, and are alive or expected back. */
  balancers(): Balancer[] {
    return this.#inventory?.hasPools ? balancerNodes(this.#facts()) : [];
  }

  /** The nodes in the status, including ephemeral ones that are listed only for a service. */
  async knownNodes(): Promise<string[]> {
    const { nodes, services } = await this.read();
    const ofServices = services.flatMap((service) => service.nodes.map(({ node }) => node));
    return [...new Set([...nodes.map(({ name }) => name), ...ofServices])];
  }

  /** All the warnings of this node. */
  async warnings(): Promise<Warning[]> {
    return (await this.#ownWarnings()).list();
  }

  /** Raises one of the agent's own warnings, or resolves it if `message` is undefined. */
  async warn(name: string, message: string | undefined): Promise<void> {
    if (message === undefined && this.#openingWarnings === undefined) return;
    const warnings = await this.#ownWarnings();
    if (!this.#stopping.signal.aborted) warnings.set(name, message);
  }

  /** Opens the inventory, and keeps it open. */
  inventory(): Promise<Inventory> {
    this.#opening ??= this.#open();
    return this.#opening;
  }

  /** Call this when this node's services may have changed. */
  servicesChanged(): void {
    this.#inventory?.changed();
  }

  /**
   * Sends pending announcements before a temporary leave, because peers need this node's entry in
   * order to report the node as missing.
   */
  async shuttingDown(): Promise<void> {
    await (await this.#opening)?.replicator.flush();
  }

  /** Records that a node, possibly this one, is permanently gone. */
  async remove(node: string): Promise<void> {
    await (await this.#inventoryIfAny())?.remove(node);
  }

  /** Removes all absent nodes that are not in maintenance, and resolves to their number. */
  async removeMissing(): Promise<number> {
    return (await this.#inventoryIfAny())?.removeMissing() ?? 0;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await (await this.#opening)?.stop();
  }

  /**
   * Returns the inventory if it is open or has been saved. An agent without plugins opens its saved
   * inventory only on demand.
   */
  #inventoryIfAny(): Promise<Inventory> | undefined {
    return this.#opening ?? (existsSync(this.#path) ? this.inventory() : undefined);
  }

  async #open(): Promise<Inventory> {
    const agent = this.#agent;
    // Loaded on demand, because its schemas need zod.
    const { Inventory } = await import('./inventory/inventory.js');
    const { InventoryFile, inventoryFormat } = await import('./inventory/inventory-file.js');
    const file = await agent.stateFiles.open(this.#path, inventoryFormat);
    const warnings = await this.#ownWarnings();
    const host: InventoryHost = {
      ...this.#sources,
      warnings: () => warnings.published,
      ...askerOf((name, payload, options) => agent.query(name, payload, options)),
      self: agent.config.node,
      tserfVersion: tserfVersion(),
      log: agent.log,
      supervise: agent.supervise,
      clock: realClock,
      signal: this.#stopping.signal,
      leaving: agent.leaving,
      config: () => agent.config,
      members: () => agent.members(),
    };
    this.#inventory = await Inventory.open(host, (table) => new InventoryFile(file, table));
    // It has missed any change while it was being opened.
    this.#inventory.changed();
    this.#watch(this.#inventory, warnings);
    return this.#inventory;
  }

  #watch(inventory: Inventory, warnings: OwnWarnings): void {
    const { config, supervise, leaving } = this.#agent;
    warnings.watchClock(() =>
      inventoryNodes(this.#facts())
        .filter(({ name, isAlive, plugins }) => isAlive && plugins && name !== config.node)
        .map(({ name }) => name),
    );
    let seenChanges = 0;
    const update = () => {
      if (!warnings.refresh() && inventory.changes === seenChanges) return;
      // This updates the node's own entry, and records when each state started.
      this.#compute();
      seenChanges = inventory.changes;
    };
    void supervise('updating the status', update, {
      wait: nextSecond,
      waitsFirst: true,
      signal: leaving,
    });
  }

  #ownWarnings(): Promise<OwnWarnings> {
    // Loaded on demand, because it needs zod.
    this.#openingWarnings ??= import('./own-warnings.js').then(({ OwnWarnings }) => {
      this.#warnings = new OwnWarnings(this.#agent, this.#sources);
      return this.#warnings;
    });
    return this.#openingWarnings;
  }

  #membersChanged({ type, members }: MemberEvent): void {
    if (type === 'member-join') this.#inventory?.replicator.greet(members.map(({ name }) => name));
    // Recompute now to record when each state started.
    if (this.#inventory !== undefined || this.#previous !== undefined) this.#compute();
  }

  #compute(hasJoined = true): ClusterStatus {
    this.#previous = clusterStatus({ ...this.#facts(), hasJoined });
    this.onStatus?.(this.#previous);
    return this.#previous;
  }

  /** Without an inventory, a node's warnings appear only in its own status. */
  #unsharedEntry(): KnownNode[] {
    const warnings = this.#warnings?.published ?? [];
    return warnings.length === 0 ? [] : [{ node: this.#agent.config.node, services: [], warnings }];
  }

  #facts(): StatusFacts {
    return {
      nowMs: Date.now(),
      graceMs: this.#agent.config.shutdownGraceMs,
      members: this.#agent.members(),
      inventory: this.#inventory?.nodes() ?? this.#unsharedEntry(),
      records: this.#sources.records(),
      isSettled: this.#inventory?.isSettled ?? true,
      previous: this.#previous,
    };
  }
}
