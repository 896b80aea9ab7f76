import type { Asker } from '@tserf/agent/experimental';
import type { Operators } from '@tserf/signing';
import { Maintenance } from '../../../../agent/src/maintenance/maintenance.js';
import { setOwnTags } from '../../../../agent/src/maintenance/own-record.js';
import { maintenanceProtocol } from '../../../../agent/src/maintenance/protocol.js';
import { RecordStore } from '../../../../agent/src/maintenance/record-store.js';
import {
  recordsFormat,
  type SavedRecords,
} from '../../../../agent/src/maintenance/saved-records.js';
import { decode, encode } from '../../../../agent/src/state/format.js';
import type { Agent } from './agent.js';
import type { Query } from './network.js';

/** The agent's real maintenance and records, on the simulated network, clock and disk. */
export class AgentMaintenance {
  readonly store: RecordStore;
  readonly running: Maintenance;
  /** Whether the node's own record has set `drain=true`. */
  isDrained: boolean;
  readonly #agent: Agent;
  #expiry: { cancel(): void } | undefined;

  static async open(agent: Agent, signal: AbortSignal, operators: Operators | undefined) {
    const { name, disk } = agent.machine;
    const file = {
      path: 'records',
      value: decode(recordsFormat, disk.records).value,
      async write(saved: SavedRecords | undefined) {
        if (disk.isFull) throw new Error('no space left');
        disk.records = encode(recordsFormat, saved);
      },
    };
    const store = new RecordStore(name, file, agent.localClock);
    await store.save();
    return new AgentMaintenance(agent, store, signal, operators);
  }

  private constructor(
    agent: Agent,
    store: RecordStore,
    signal: AbortSignal,
    operators: Operators | undefined,
  ) {
    const { machine } = agent;
    const { world } = machine;
    this.#agent = agent;
    this.store = store;
    this.isDrained = store.own !== undefined;
    this.#setTags();
    this.running = new Maintenance({
      self: machine.name,
      store,
      signal,
      supervise: agent.supervise,
      clock: agent.localClock,
      log(level, text) {
        if (level === 'INFO' || /no space left|has retired/.test(text))
          world.tell(`${machine.name} ${text}`);
        else world.violate('an unexpected error', `${machine.name}: ${text}`);
      },
      ask: this.#ask.bind(this) as Asker['ask'],
      members: () => machine.members(),
      inventory: () => agent.inventory.read(),
      knownNodes: async () => agent.inventory.status().nodes.map(({ name }) => name),
      operators: () => operators,
      isOpenToNetwork: false,
      services: () => agent.services.node.names(),
      applyOwnRecord: async () => this.#applyOwnRecord(),
      prune: async (node) => world.reap(world.machine(node)),
      retirePlugins: async () => ({ notes: [], problems: [] }),
      exit: async () => machine.leave(),
      timeline() {},
    });
    this.#applyOwnRecord();
  }

  #applyOwnRecord() {
    const agent = this.#agent;
    const { machine } = agent;
    const { own, table } = this.store;
    this.#expiry?.cancel();
    if (own?.type === 'maintenance')
      this.#expiry = agent.localClock.after(own.untilMs - machine.clockMs(), () =>
        this.#applyOwnRecord(),
      );
    if (this.isDrained !== (own !== undefined)) {
      const record = own && table.get(own.type === 'retired' ? 'retire' : 'maintenance', own.node);
      machine.world.monitor.maintenanceChanging(machine, record?.command.text);
      this.isDrained = own !== undefined;
      this.#setTags();
    }
    return { isDrained: this.isDrained };
  }

  #setTags(): void {
    const { services } = this.#agent;
    services.node.setMaintenance(this.isDrained);
    void setOwnTags(this.store.own, (name, value) => services.setTag(this, name, value));
  }

  async *#ask(
    query: { readonly plugin: string; readonly name: string },
    input: Query['input'],
    { nodes, timeoutMs }: { readonly nodes: readonly string[]; readonly timeoutMs: number },
  ) {
    const plugin = query.plugin === maintenanceProtocol.plugin ? 'maintenance' : 'agent';
    const send = this.#agent.asker(plugin, timeoutMs);
    const answers = await Promise.all(nodes.map((node) => send(node, query.name, input)));
    for (const [index, { reply }] of answers.entries())
      if (reply !== undefined) yield { from: nodes[index], status: 'ok', output: reply };
  }
}
