import { isDeepStrictEqual } from 'node:util';
import type { InputOf } from '@tserf/client';
import type { Timer } from '@tserf/core/internal';
import { type PublishedPool, poolLimits } from '../../health/pools/pool.js';
import { serviceLimit } from '../../health/protocol.js';
import type { LocalService } from '../../health/service-report.js';
import type { NodeRecord } from '../../node/node-record.js';
import type { Supervise } from '../../system/supervisor.js';
import type { KnownNode, NodeWarning } from '../facts.js';
import type { StatusConfig } from '../settings.js';
import type { InventoryFile } from './inventory-file.js';
import { type inventoryProtocol, pluginLimits } from './protocol.js';
import { Replicator, type ReplicatorHost } from './replicator.js';
import { InventoryTable, releasesOf } from './table.js';

export interface InventoryHost extends Omit<ReplicatorHost, 'merged'> {
  /**
   * Aborted when this node starts leaving. Its plugins then stop, but their services must stay in
   * the inventory.
   */
  readonly leaving: AbortSignal;
  readonly supervise: Supervise;
  readonly tserfVersion: string;
  config(): StatusConfig;
  records(): readonly NodeRecord[];
  /** The names of the plugins that are active on this node. */
  plugins(): readonly string[];
  services(): readonly LocalService[];
  /** Undefined until every pool has been read. Omitted by hosts that have none. */
  pools?(): readonly PublishedPool[] | undefined;
  /** Whether a service that is empty on this node is still meant to run in the cluster. */
  isExpected(service: string): boolean;
  /**
   * Whether every plugin is running. If not, a service that is missing from `services` may belong
   * to a plugin that is starting or has crashed.
   */
  arePluginsRunning(): boolean;
  warnings(): readonly NodeWarning[];
}

/** Interval between anti-entropy rounds. */
const roundMs = 30_000;

/** Changes that arrive within this time are handled together. */
const batchMs = 100;

/** Polling interval for plugins while any of them is not running. */
const pluginPollMs = 1_000;

/** How long a plugin may take to restart before the health of its services is in doubt. */
const restartMs = 5_000;

/** How long an agent that hasn't heard from any peer is assumed to be still joining. */
const settleMs = 15_000;

/** The file is written at most this often. */
const saveMs = 2_000;

/** How long this agent waits, after dropping a service, for the other live nodes to drop it too. */
const removalMs = 3_600_000;

type FileOf = (table: InventoryTable) => Pick<InventoryFile, 'restore' | 'save' | 'delete'>;

type Input<Name extends 'announce' | 'sync'> = InputOf<(typeof inventoryProtocol.queries)[Name]>;

/**
 * Implements `inventoryProtocol`. On an agent without plugins, the first query opens the inventory.
 */
export function inventoryQueries(open: () => Promise<Inventory>) {
  return {
    announce: async (input: Input<'announce'>, { from }: { readonly from: string }) =>
      (await open()).replicator.onAnnounce(input, from),
    sync: async (input: Input<'sync'>, { from }: { readonly from: string }) =>
      (await open()).replicator.onSync(input, from),
  };
}

/**
 * A running agent's inventory. It keeps this node's entry current, and replicates and saves the
 * table.
 */
export class Inventory {
  readonly replicator: Replicator;
  readonly #host: InventoryHost;
  readonly #table: InventoryTable;
  readonly #file: ReturnType<FileOf>;
  /** For each service that this node no longer runs, the time at which it was dropped. */
  readonly #dropped = new Map<string, number>();
  readonly #openedMs: number;
  #isAnnounced = false;
  /** What this node's entry was built from, besides its services and pools. `changed` resets it. */
  #builtFrom: readonly unknown[] | undefined;
  /** Since when some plugin has not been running. */
  #incompleteSinceMs: number | undefined;
  #updateTimer: Pick<Timer, 'cancel'> | undefined;
  #saveTimer: Pick<Timer, 'cancel'> | undefined;

  /** Restores the table from its file, and starts to replicate it. Never rejects. */
  static async open(host: InventoryHost, fileOf: FileOf): Promise<Inventory> {
    const inventory = new Inventory(host, fileOf);
    await inventory.#file.restore();
    void inventory.#runRounds();
    return inventory;
  }

  private constructor(host: InventoryHost, fileOf: FileOf) {
    this.#host = host;
    this.#openedMs = host.clock.nowMs();
    this.#table = new InventoryTable(host.self);
    this.#file = fileOf(this.#table);
    this.replicator = new Replicator(this.#table, { ...host, merged: () => this.changed() });
  }

  /**
   * False while other nodes may appear absent only because this agent has not joined the cluster
   * yet.
   */
  get isSettled(): boolean {
    if (this.replicator.hasSynced || this.#host.clock.nowMs() - this.#openedMs > settleMs)
      return true;
    return this.#table.missing().length === 0;
  }

  /** Increases whenever an entry changes. */
  get changes(): number {
    return this.#table.changes;
  }

  get hasPools(): boolean {
    return this.#table.hasPools;
  }

  /** Returns the current state of all nodes. */
  nodes(): KnownNode[] {
    this.#update();
    return this.#table.nodes;
  }

  /** Call this when the members, or this node's services or pools, may have changed. */
  changed(delayMs = batchMs): void {
    this.#builtFrom = undefined;
    if (this.#host.signal.aborted) return;
    this.#updateTimer ??= this.#host.clock.after(delayMs, () => {
      this.#updateTimer = undefined;
      this.#update();
    });
  }

  /**
   * Announces that a node, possibly this one, is permanently gone. A node that is still alive will
   * refute the announcement. Never rejects.
   */
  async remove(node: string): Promise<void> {
    if (this.#table.remove(node)) this.replicator.announce([node]);
    this.#builtFrom = undefined;
    // Don't await the disk operation, because a hung disk must not delay leaving. `stop` waits for
    // it instead.
    void (node === this.#host.self ? this.#file.delete() : this.#file.save());
    await this.replicator.flush();
  }

  /** Removes all absent nodes that are not in maintenance, and resolves to their number. */
  async removeMissing(): Promise<number> {
    this.#update();
    const spared = new Set(this.#host.records().map(({ node }) => node));
    const nodes = this.#table.missing().flatMap(({ node }) => (spared.has(node) ? [] : node));
    for (const node of nodes) this.#table.remove(node);
    this.replicator.announce(nodes);
    await Promise.all([this.#file.save(), this.replicator.flush()]);
    return nodes.length;
  }

  /** Call this after aborting the host's `signal`. */
  async stop(): Promise<void> {
    this.#updateTimer?.cancel();
    this.#saveTimer?.cancel();
    await this.#file.save();
  }

  #update(): void {
    const host = this.#host;
    if (host.leaving.aborted) return;
    const nowMs = this.#host.clock.clockMs();
    // Nothing announces a change of these, but they are cheap to compare.
    const inputs = [
      host.plugins(),
      host.arePluginsRunning(),
      host.warnings(),
      host.config().isEphemeral,
    ];
    if (!isDeepStrictEqual(inputs, this.#builtFrom)) {
      this.#builtFrom = inputs;
      this.#updateOwnEntry(nowMs);
    }
    this.#table.observe(host.members(), nowMs);
    if (this.isSettled) this.#removeWhatIsGone(nowMs);
    this.#saveTimer ??= this.#host.clock.after(saveMs, () => {
      this.#saveTimer = undefined;
      void this.#file.save();
    });
  }

  #removeWhatIsGone(nowMs: number): void {
    const host = this.#host;
    const table = this.#table;
    const records = new Map(host.records().map(({ node, type }) => [node, type]));
    // Every agent derives the same tombstones from the same facts, so they don't need to be
    // announced.
    for (const { node } of table.missing()) if (records.get(node) === 'retired') table.remove(node);
    table.removeEphemeral(nowMs - host.config().shutdownGraceMs, (node) => records.has(node));
    // After a sync with one peer, this agent may have yet to meet those that still run the service.
    if (host.clock.nowMs() - this.#openedMs <= settleMs) return;
    for (const [service, droppedMs] of this.#dropped)
      if (nowMs - droppedMs > removalMs || host.isExpected(service)) this.#dropped.delete(service);
      else this.replicator.announce(table.removeService(service, droppedMs));
  }

  #updateOwnEntry(nowMs: number): void {
    const host = this.#host;
    const before = this.#table.entryOf(host.self);
    const all = [...this.#keptServices(before?.services ?? []), ...host.services()];
    const services = [...new Map(all.map((service) => [service.name, service])).values()]
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .slice(0, serviceLimit);
    const plugins = [...new Set(host.plugins())]
      .filter((name) => name.length <= pluginLimits.nameLength)
      .sort()
      .slice(0, pluginLimits.count);
    const pools = this.#ownPools(before?.pools ?? []);
    const content = {
      tserfVersion: host.tserfVersion,
      isEphemeral: host.config().isEphemeral,
      isRemoved: false,
      warnings: host.warnings(),
      plugins,
      services,
      pools: pools.length > 0 ? pools : undefined,
    };
    // Bump the revision at every start, so that agents that were offline learn that this node came
    // back in the meantime.
    if (this.#isAnnounced && isDeepStrictEqual({ ...before, ...content }, before)) return;
    this.#isAnnounced = true;
    this.#table.setOwn(content);
    this.replicator.announce([host.self]);

    const releases = new Set(releasesOf(content));
    const names = new Set(services.map(({ name }) => name));
    for (const { name, condition } of before?.services ?? []) {
      const isDropped = !(condition === 'empty' ? names : releases).has(name);
      if (isDropped && this.#dropped.size < serviceLimit) this.#dropped.set(name, nowMs);
    }
    for (const service of releases) this.#dropped.delete(service);
  }

  /** While a plugin is not running, any of the previous services may be its own. */
  #keptServices(previous: readonly LocalService[]): readonly LocalService[] {
    if (this.#host.arePluginsRunning()) {
      this.#incompleteSinceMs = undefined;
      return [];
    }
    this.changed(pluginPollMs);
    const nowMs = this.#host.clock.nowMs();
    this.#incompleteSinceMs ??= nowMs;
    // What was known before the agent started says nothing about the present.
    if (this.#isAnnounced && nowMs - this.#incompleteSinceMs < restartMs) return previous;
    return previous.map(({ isDown, interim, ...service }) => ({ ...service, doubt: 'no-plugin' }));
  }

  /** Keeps the pools of a plugin that isn't running, because their balancers still route. */
  #ownPools(before: readonly PublishedPool[]): readonly PublishedPool[] {
    const current = this.#host.pools?.();
    if (current === undefined) return before;
    if (this.#incompleteSinceMs === undefined) return current;
    if (this.#host.clock.nowMs() - this.#incompleteSinceMs < restartMs) return before;
    const unknown = { state: 'unknown', reason: 'its plugin is not running', unused: [] } as const;
    const missing = before
      .filter((old) => !current.some((it) => it.name === old.name && it.service === old.service))
      .map((pool) => ({ ...pool, ...unknown }));
    return [...current, ...missing].slice(0, poolLimits.pools);
  }

  #runRounds(): Promise<void> {
    const { supervise, clock, signal, leaving } = this.#host;
    const round = () => {
      this.#builtFrom = undefined;
      this.#update();
      if (!leaving.aborted) this.replicator.round();
    };
    const wait = () => clock.pause(roundMs * (0.5 + clock.random()), signal);
    return supervise('the inventory', round, { wait, signal });
  }
}
