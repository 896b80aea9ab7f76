import { after, type Timer } from '@tserf/core/internal';
import { isOpenToNetwork } from '../auth/gossip-key.js';
import type { Action } from '../auth/permissions.js';
import type { NodeServices } from '../health/node-services.js';
import type { Agent } from '../node/agent.js';
import type { PluginRequest } from '../node/service.js';
import { drainedServices } from '../node/tags/drain-tag.js';
import { timelineEntry } from '../node/timeline.js';
import { type BuiltInTarget, builtInTarget } from '../plugins/answer-query.js';
import { realClock } from '../system/clock.js';
import { reasonOf } from '../system/reason-of.js';
import type { MaintenanceHost } from './host.js';
import type { Maintenance } from './maintenance.js';
import { setOwnTags } from './own-record.js';

/**
 * Maximum interval between expiry checks. Maintenance expires by the wall clock, which may jump, so
 * a single timer is not enough.
 */
const recheckMs = 10_000;

interface MaintenanceParts
  extends Pick<
    MaintenanceHost,
    'store' | 'operators' | 'inventory' | 'knownNodes' | 'retirePlugins'
  > {
  readonly services: NodeServices;
}

/**
 * Connects maintenance to an agent. The rest of the code needs zod, so it is loaded only once there
 * is a record or a query.
 */
export class MaintenanceService {
  readonly #agent: Agent;
  readonly #parts: MaintenanceParts;
  #loading: Promise<{ maintenance: Maintenance; target: BuiltInTarget }> | undefined;
  #expiry: Timer | undefined;

  constructor(agent: Agent, parts: MaintenanceParts) {
    this.#agent = agent;
    this.#parts = parts;
    agent.leaving.addEventListener('abort', () => this.#expiry?.cancel());
    // Apply the record even if it has just expired, because `openRecords` may already have drained
    // the node for it.
    const hasRecord = parts.store.table.get('maintenance', agent.config.node) !== undefined;
    if (hasRecord) void this.#applyOwnRecord();
    if (parts.store.table.all.length > 0) this.#whenLoaded(() => {});
    agent.subscribe((event) => {
      if (this.#loading === undefined || !('members' in event)) return;
      const names = event.members.map(({ name }) => name);
      if (event.type === 'member-join') this.#whenLoaded((loaded) => loaded.membersJoined(names));
      if (event.type === 'member-leave') this.#whenLoaded((loaded) => loaded.membersLeft());
    });
  }

  /** Returns the target for `maintenanceProtocol`. */
  async target(): Promise<BuiltInTarget> {
    return (await this.#load()).target;
  }

  /** The permission that a client needs for a request. */
  actionFor({ name }: Pick<PluginRequest, 'name'>): Action {
    return name === 'list' ? 'read' : 'maintenance';
  }

  #whenLoaded(use: (maintenance: Maintenance) => void): void {
    this.#load().then(
      ({ maintenance }) => use(maintenance),
      (error) =>
        this.#agent.log('ERR', `agent: Cannot load the maintenance module: ${reasonOf(error)}`),
    );
  }

  #load() {
    this.#loading ??= Promise.all([import('./maintenance.js'), import('./protocol.js')]).then(
      ([{ Maintenance }, { maintenanceProtocol }]) => {
        const maintenance = new Maintenance(this.#host());
        return { maintenance, target: builtInTarget(maintenanceProtocol, maintenance) };
      },
    );
    return this.#loading;
  }

  #host(): MaintenanceHost {
    const agent = this.#agent;
    const { store, services, operators, inventory, knownNodes, retirePlugins } = this.#parts;
    return {
      self: agent.config.node,
      store,
      operators,
      isOpenToNetwork: isOpenToNetwork({ ...agent.config, bind: agent.bindAddress }),
      log: agent.log,
      clock: realClock,
      signal: agent.leaving,
      supervise: agent.supervise,
      ask: agent.ask,
      members: () => agent.members(),
      inventory,
      knownNodes,
      services: () => services.names(),
      applyOwnRecord: () => this.#applyOwnRecord(),
      prune: (node) => agent.forceLeave(node, { prune: true }),
      retirePlugins,
      exit: () => agent.leave().finally(() => agent.shutdown()),
      timeline: (note) => agent.timeline.add(timelineEntry(note, 'maintenance', agent.config.node)),
    };
  }

  async #applyOwnRecord(): ReturnType<MaintenanceHost['applyOwnRecord']> {
    const agent = this.#agent;
    const { store, services } = this.#parts;
    const { own } = store;
    this.#expiry?.cancel();
    if (own?.type === 'maintenance' && !agent.leaving.aborted) {
      const delayMs = Math.min(recheckMs, own.untilMs - Date.now());
      this.#expiry = after(delayMs, () => void this.#applyOwnRecord());
    }
    services.setMaintenance(own !== undefined);
    await setOwnTags(own, (name, value) => agent.setPluginTag(store, name, value));
    if (own !== undefined) {
      const { tagLoss } = agent;
      return { isDrained: true, problem: tagLoss && `its tags are full, so ${tagLoss}` };
    }
    return { isDrained: drainedServices(agent.local.tags) === 'all' };
  }
}
