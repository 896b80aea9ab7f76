import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { MemberEvent } from '@tserf/core';
import type { Warning } from '../health/protocol.js';
import type { Warnings } from '../health/warnings.js';
import type { Agent } from '../node/agent.js';
import { askerOf } from '../node/declared-queries.js';
import { stateWarning } from '../state/state-files.js';
import { realClock } from '../system/clock.js';
import { dataDirOf } from '../system/data-dir.js';
import { loggerOf } from '../system/log/log-record.js';
import { clusterStatus, inventoryNodes } from './cluster-status.js';
import type { InventoryOptions, StatusFacts } from './facts.js';
import type { Inventory, InventoryHost } from './inventory/inventory.js';
import type { ClusterStatus, InventoryNode } from './protocol.js';
import type { StatusConfig } from './settings.js';

/** What the status needs from the other parts of an agent. */
export type StatusSources = Pick<
  InventoryHost,
  'records' | 'services' | 'isExpected' | 'plugins' | 'arePluginsRunning'
>;

/**
 * Gathers the facts for `clusterStatus` on a running agent. An agent opens the inventory only if it
 * has a plugin or hears from an agent that has one, so a cluster without plugins sends no more
 * traffic than a Serf cluster.
 */
export class NodeStatus {
  readonly #agent: Agent<StatusConfig>;
  readonly #sources: StatusSources;
  readonly #path: string;
  readonly #stopping = new AbortController();
  #opening: Promise<Inventory> | undefined;
  #inventory: Inventory | undefined;
  #openingWarnings: Promise<Warnings> | undefined;
  #warnings: Warnings | undefined;
  #previous: ClusterStatus | undefined;

  constructor(agent: Agent<StatusConfig>, sources: StatusSources) {
    this.#agent = agent;
    this.#sources = sources;
    this.#path = join(dataDirOf(agent.config), '.inventory');
    agent.onLoopProblems = ([first]) => void this.warn('agent', first);
    agent.stateFiles.publishWarnings((message) => void this.warn(stateWarning, message));
    agent.subscribe((event) => {
      if ('members' in event) this.#membersChanged(event);
    });
  }

  async read(): Promise<ClusterStatus> {
    await this.#inventoryIfAny();
    return this.#compute();
  }

  /** The nodes that are alive or expected back, and what they run. */
  async nodes({ syncWith = [] }: InventoryOptions = {}): Promise<InventoryNode[]> {
    await (await this.#inventoryIfAny())?.replicator.syncNow(syncWith);
    return inventoryNodes(this.#facts());
  }

  /** The nodes in the status, including ephemeral ones that are listed only for a service. */
  async knownNodes(): Promise<string[]> {
    const { nodes, services } = await this.read();
    const ofServices = services.flatMap((service) => service.nodes.map(({ node }) => node));
    return [...new Set([...nodes.map(({ name }) => name), ...ofServices])];
  }

  /** The agent's own warnings, besides those of its plugins. */
  warnings(): Warning[] {
    return this.#warnings?.list() ?? [];
  }

  /** Raises one of the agent's own warnings, or resolves it if `message` is undefined. */
  async warn(name: string, message: string | undefined): Promise<void> {
    this.#openingWarnings ??= this.#openWarnings();
    this.#warnings = await this.#openingWarnings;
    if (!this.#stopping.signal.aborted) this.#warnings.set('plugin', name, message);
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
    this.#warnings?.clear();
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
    const host: InventoryHost = {
      ...this.#sources,
      warn: (message) => void this.warn('checks', message),
      ...askerOf((name, payload, options) => agent.query(name, payload, options)),
      self: agent.config.node,
      log: agent.log,
      supervise: agent.supervise,
      clock: realClock,
      signal: this.#stopping.signal,
      leaving: agent.leaving,
      config: () => agent.config,
      members: () => agent.members(),
    };
    this.#inventory = await Inventory.open(host, (table) => new InventoryFile(file, table));
    return this.#inventory;
  }

  async #openWarnings(): Promise<Warnings> {
    const agent = this.#agent;
    const { Warnings } = await import('../health/warnings.js');
    return new Warnings({
      log: loggerOf((level, text) => agent.log(level, `agent: ${text}`)),
      // Gauges belong to plugins.
      gauge() {},
      setTag: (name, value) => agent.setPluginTag(this, name, value),
    });
  }

  #membersChanged({ type, members }: MemberEvent): void {
    if (type === 'member-join') this.#inventory?.replicator.greet(members.map(({ name }) => name));
    // Recompute now to record when each state started.
    if (this.#inventory !== undefined || this.#previous !== undefined) this.#compute();
  }

  #compute(): ClusterStatus {
    this.#previous = clusterStatus(this.#facts());
    return this.#previous;
  }

  #facts(): StatusFacts {
    return {
      nowMs: Date.now(),
      graceMs: this.#agent.config.shutdownGraceMs,
      members: this.#agent.members(),
      inventory: this.#inventory?.nodes() ?? [],
      records: this.#sources.records(),
      isSettled: this.#inventory?.isSettled ?? true,
      previous: this.#previous,
    };
  }
}
