import type { Asker, StatusFacts } from '@tserf/agent/experimental';
import type { ClusterStatus, InventoryNode } from '@tserf/agent/plugin';
import { clusterStatus, inventoryNodes } from '../../../../agent/src/status/cluster-status.js';
import type { InventoryOptions } from '../../../../agent/src/status/facts.js';
import { Inventory, inventoryQueries } from '../../../../agent/src/status/inventory/inventory.js';
import type { InventoryTable } from '../../../../agent/src/status/inventory/table.js';
import type { Agent } from './agent.js';
import { minute } from './clock.js';
import type { Query } from './network.js';

/** The default of `shutdown_grace`. */
export const graceMs = 5 * minute;

/** The agent's real inventory and status, on the simulated network, clock and disk. */
export class AgentInventory {
  readonly queries = inventoryQueries(() => this.opened);
  readonly opened: Promise<Inventory>;
  readonly #agent: Agent;
  #inventory: Inventory | undefined;
  #previous: ClusterStatus | undefined;

  constructor(agent: Agent, signal: AbortSignal) {
    const { machine } = agent;
    this.#agent = agent;
    this.opened = Inventory.open(
      {
        ...this.#asker(),
        self: machine.name,
        tserfVersion: '1.0.0',
        clock: agent.localClock,
        log: (_level, text) => machine.world.tell(`${machine.name} ${text}`),
        signal,
        leaving: signal,
        supervise: agent.supervise,
        config: () => ({
          isEphemeral: machine.isEphemeral,
          shutdownGraceMs: graceMs,
          startupGraceMs: 0,
        }),
        members: () => machine.members(),
        records: () => this.#records(),
        plugins: () => machine.plugins,
        services: () => agent.services.node.list(),
        isExpected: (service) => agent.services.node.isExpected(service),
        arePluginsRunning: () => agent.isStarted,
        warnings: () => [],
      },
      (table) => this.#file(table),
    ).then((inventory) => {
      this.#inventory = inventory;
      return inventory;
    });
  }

  /** What `tserf status` shows on this node. */
  status(): ClusterStatus {
    this.#previous = clusterStatus(this.#facts());
    return this.#previous;
  }

  /** Whether this node has an entry or a tombstone for a node. */
  hasEntry(node: string): boolean {
    return this.#inventory?.nodes().some((each) => each.node === node) ?? false;
  }

  /**
   * Whether `tserf status` lists `service` on `node`, and it has a release there. The state in the
   * status doesn't tell, because `maintenance` takes precedence over `empty`.
   */
  listsRelease(service: string, node: string): boolean {
    const summary = this.status().services.find(({ name }) => name === service);
    if (!summary?.nodes.some((each) => each.node === node)) return false;
    const entry = inventoryNodes(this.#facts()).find(({ name }) => name === node);
    return entry?.services.find(({ name }) => name === service)?.condition !== 'empty';
  }

  async read({ syncWith = [] }: InventoryOptions = {}): Promise<InventoryNode[]> {
    await (await this.opened).replicator.syncNow(syncWith);
    return inventoryNodes(this.#facts());
  }

  /** Called when the members or this node's services have changed. */
  changed(joined: readonly string[] = []): void {
    if (joined.length > 0) this.#inventory?.replicator.greet(joined);
    this.#inventory?.changed();
  }

  /** Like `tserf leave` for this node, and like `tserf force-leave` for another. */
  remove(node: string): void {
    void this.#inventory?.remove(node);
  }

  shuttingDown(): void {
    void this.#inventory?.replicator.flush();
    void this.#inventory?.stop();
  }

  #records(): StatusFacts['records'] {
    const { maintenance, machine } = this.#agent;
    return maintenance?.store.table.inEffect(machine.clockMs()) ?? [];
  }

  #facts(): StatusFacts {
    const { machine } = this.#agent;
    const inventory = this.#inventory?.nodes() ?? [];
    const members = machine.members();
    const records = this.#records();
    const previous = this.#previous;
    return { nowMs: machine.clockMs(), graceMs, members, inventory, records, previous };
  }

  #file(table: InventoryTable) {
    const { machine } = this.#agent;
    const { disk } = machine;
    return {
      async restore() {
        const { entries = [], savedMs = 0 } = disk.inventory ?? {};
        for (const entry of entries) table.merge(entry, savedMs);
      },
      async save() {
        const savedMs = machine.clockMs();
        if (!disk.isFull) disk.inventory = { savedMs, entries: table.share(savedMs) };
      },
      async delete() {
        disk.inventory = undefined;
      },
    };
  }

  #asker(): Asker {
    const agent = this.#agent;
    const { machine: from, clock } = agent;
    const { world } = from;
    const queryTo = (node: string, name: string, input: Query['input']): Query => ({
      from,
      to: world.machine(node),
      plugin: 'inventory',
      name,
      input,
      sentMs: clock.nowMs,
    });
    async function tell(_: unknown, input: Query['input']) {
      for (const { name } of from.members()) world.network.gossip(queryTo(name, 'announce', input));
    }
    async function* ask(_: unknown, input: Query['input'], { nodes }: { nodes: string[] }) {
      // A machine with a limited member list would otherwise fetch the entries of all the others.
      if (from.knowsOnly !== undefined) return;
      for (const node of nodes) {
        const { reply } = await world.network.ask(queryTo(node, 'sync', input));
        // An agent that has exited never continues.
        if (from.agent !== agent) await agent.pause(0);
        if (reply !== undefined) yield { from: node, status: 'ok', output: reply };
      }
    }
    return { tell, ask } as Asker;
  }
}
