import { leaseProtocol, reasonOf } from '@tserf/agent/experimental';
import type { z } from '@tserf/agent/plugin';
import { maintenanceProtocol } from '../../../../agent/src/maintenance/protocol.js';
import { inventoryProtocol } from '../../../../agent/src/status/inventory/protocol.js';
import type { Answer } from '../../../src/host/host.js';
import { engineMessages, type MessageName } from '../../../src/protocol/messages.js';
import type { Machine, PluginName } from './machine.js';
import { checkReply } from './step-monitor.js';
import type { World } from './world.js';

/** The limits of an agent's queries. */
const sizeLimits = { queryBytes: 60_000, replyBytes: 1_024 ** 2 };

const replyLimitMs = 3_000;

export interface Query {
  readonly from: Machine;
  readonly to: Machine;
  /** `agent` refers to the lease table. */
  readonly plugin: PluginName | 'agent' | 'inventory' | 'maintenance';
  readonly name: string;
  readonly input: Readonly<Record<string, unknown>>;
  readonly sentMs: number;
  readonly timeoutMs?: number | undefined;
}

/** Carries queries as JSON, through their real schemas and within the real size limits. */
export class Network {
  /** The probability that a message is lost. A fifth as many are delayed by several seconds. */
  loss = 0;
  /** Called for each query that is sent. Return true to drop it. */
  drops: (query: Query) => boolean = () => false;
  /** Keyed by query name. */
  readonly traffic = new Map<string, { count: number; replyBytes: number }>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  ask(query: Query): Promise<Answer<never>> {
    const { from, to, timeoutMs = replyLimitMs } = query;
    this.#world.wiretap.sent(query);
    return new Promise((resolve) => {
      const timeout = this.#world.clock.after(timeoutMs, () => resolve({ failure: 'silent' }));
      if (this.drops(query)) return;
      this.#transmit(from, to, async () => {
        const answer = await this.deliver(query);
        if (answer.failure === 'silent') return;
        this.#transmit(to, from, () => {
          timeout.fire = undefined;
          resolve(answer);
        });
      });
    });
  }

  /** Delivers a query that has no reply. Gossip is slower than a query, but passes blocked ports. */
  gossip(query: Query): void {
    const { clock } = this.#world;
    const { from, to } = query;
    if (this.drops(query) || clock.chance(this.loss)) return;
    clock.after(clock.between(20, 600), () => from.side === to.side && this.deliver(query));
  }

  /** Delivers a query immediately. Attackers use this to replay and forge messages. */
  async deliver(query: Query): Promise<Answer<never>> {
    const { from, to, plugin, name, input } = query;
    const { agent } = to;
    if (plugin === 'inventory') return deliverToInventory(query);
    const { handlers, schemas } = receiverOf(query);
    if (agent === undefined || handlers === undefined)
      return {
        failure: agent && !to.plugins.includes(plugin as PluginName) ? 'no-plugin' : 'silent',
      };
    try {
      const text = encode(input, sizeLimits.queryBytes);
      const handler = Reflect.get(handlers, name);
      this.#world.wiretap.received(agent, query);
      const reply = await handler(decode(schemas.input, text), { from: from.name });
      this.#world.wiretap.replied(agent, query, reply?.status);
      if (to.agent === agent) checkReply(query, reply);
      const replyText = encode(reply, sizeLimits.replyBytes);
      const traffic = this.traffic.get(name) ?? { count: 0, replyBytes: 0 };
      traffic.count += 1;
      traffic.replyBytes += replyText.length;
      this.traffic.set(name, traffic);
      if (to.agent === agent) return { reply: decode(schemas.output, replyText) as never };
    } catch (error) {
      if (to.agent === agent)
        this.#world.violate('a query fails', `${name} on ${to.name}: ${reasonOf(error)}`);
    }
    return { failure: 'silent' };
  }

  #transmit(from: Machine, to: Machine, arrive: () => void): void {
    const { clock } = this.#world;
    const isRemote = from !== to;
    if (isRemote && (to.isDeafTo.has(from) || clock.chance(this.loss))) return;
    const isDelayed = isRemote && clock.chance(this.loss / 5);
    const ms = isDelayed ? clock.between(500, 8_000) : clock.between(1, isRemote ? 30 : 2);
    clock.after(ms, () => from.side === to.side && arrive());
  }
}

async function deliverToInventory({ from, to, name, input }: Query): Promise<Answer<never>> {
  const { announce, sync } = inventoryProtocol.queries;
  const queries = to.agent?.inventory.queries;
  const call = { from: from.name };
  if (queries !== undefined && name === 'sync')
    return { reply: sync.output.parse(await queries.sync(sync.input.parse(input), call)) as never };
  await queries?.announce(announce.input.parse(input), call);
  return { failure: 'silent' };
}

function receiverOf({ to: { agent }, plugin, name }: Query) {
  if (plugin === 'agent')
    return { handlers: agent?.leases.queries, schemas: leaseProtocol.queries[name as 'survey'] };
  if (plugin === 'maintenance')
    return {
      handlers: agent?.maintenance?.running.queries,
      schemas: maintenanceProtocol.queries[name as 'store'],
    };
  const handlers = agent?.engines.get(plugin as PluginName)?.messages;
  return { handlers, schemas: engineMessages[name as MessageName] };
}

function encode(value: unknown, limitBytes: number): string {
  const text = JSON.stringify(value);
  const bytes = Buffer.byteLength(text);
  if (bytes > limitBytes) throw new Error(`${bytes} bytes exceed the limit of ${limitBytes}`);
  return text;
}

export function decode(schema: unknown, text: string): unknown {
  return (schema as z.ZodType).parse(JSON.parse(text));
}
