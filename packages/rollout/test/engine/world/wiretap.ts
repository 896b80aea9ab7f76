import { type LeaseHolder, leaseTtlMs } from '@tserf/agent/experimental';
import { type Envelope, specIdOf } from '../../../src/protocol/envelope.js';
import type { StepName } from '../../../src/protocol/messages.js';
import { readRolloutSpec } from '../../../src/protocol/read-spec.js';
import { type RolloutSpec, versionOf } from '../../../src/protocol/spec.js';
import type { Agent } from './agent.js';
import type { Machine, PluginName } from './machine.js';
import type { Query } from './network.js';
import { pluginOf, type Service } from './service.js';

/** A rollout, as far as its messages tell. */
export interface ObservedRollout {
  readonly spec: RolloutSpec;
  readonly coordinator: Machine;
  readonly beganMs: number;
  /** The nodes that have admitted it. */
  readonly targets: Set<Machine>;
}

/** A step that changes a service, and that its node has agreed to start. */
export interface Order {
  readonly rollout: ObservedRollout;
  readonly step: StepName;
  readonly sentMs: number;
  /** When it was first sent, even if that message was lost. */
  readonly decidedMs: number;
  /** When the node acknowledged a request to stop the step. */
  haltedMs?: number;
}

interface Lease {
  readonly holder: LeaseHolder;
  readonly keys: readonly string[];
  untilMs: number;
}

/** Reconstructs from delivered messages what each node has been told, without asking the node. */
export class Wiretap {
  readonly #rollouts = new Map<string, ObservedRollout>();
  readonly #commits = new Set<string>();
  readonly #steps = new Set<string>();
  readonly #firstSentMs = new Map<string, number>();
  /** The latest order for each service, by plugin. */
  readonly #orders = { deploy: new Map<Service, Order>(), files: new Map<Service, Order>() };
  /** By token. An agent that restarts has lost its leases. */
  readonly #leases = new WeakMap<Agent, Map<unknown, Lease>>();
  readonly #grantors = new Map<string, Set<Machine>>();
  /** When each agent last got a query from each machine. */
  readonly #heardMs = new WeakMap<Agent, Map<Machine, number>>();

  /** Called for each query, including those that never arrive. */
  sent(query: Query): void {
    if (query.name === 'step' && !this.#firstSentMs.has(stepKeyOf(query)))
      this.#firstSentMs.set(stepKeyOf(query), query.sentMs);
  }

  /** Called when a query reaches an agent. The reply to a poll comes later. */
  received(agent: Agent, { from }: Query): void {
    const heardMs = this.#heardMs.get(agent) ?? new Map<Machine, number>();
    this.#heardMs.set(agent, heardMs.set(from, agent.clock.nowMs));
  }

  /** Called when an agent has replied to a query. */
  replied(agent: Agent, query: Query, status: unknown): void {
    const { name, input } = query;
    if (query.plugin === 'agent') this.#noteLease(agent, query, status);
    else if (status === 'admitted' || status === 'verifying') this.#noteAdmission(query);
    else if (name === 'step' && status === 'started') this.#noteStep(query);
    else if (name === 'halt' && status === 'ok') this.#noteHalt(query);
    else if (name === 'commit' && status === 'ok')
      this.#commits.add(specIdOf((input['envelope'] as Envelope).spec));
  }

  lastOrder(service: Service, plugin: PluginName): Order | undefined {
    return this.#orders[plugin].get(service);
  }

  isCommitted({ spec, coordinator }: ObservedRollout): boolean {
    const stored = coordinator.disk.state[pluginOf(spec.resource)].get('specs.json');
    return this.#commits.has(spec.id) || (stored?.includes(spec.rolloutKey) ?? false);
  }

  /** A rollout, and the later ones that repeat its command. */
  withRepeats({ spec, beganMs }: ObservedRollout): ObservedRollout[] {
    return [...this.#rollouts.values()].filter(
      (each) =>
        each.beganMs >= beganMs &&
        each.spec.resource === spec.resource &&
        (versionOf(each.spec) ?? each.spec.type) === (versionOf(spec) ?? spec.type),
    );
  }

  /** The nodes that have ever granted their lease to a rollout. */
  grantorsOf(rollout: string): Machine[] {
    return [...(this.#grantors.get(rollout) ?? [])];
  }

  /** Who holds the lease on a service. */
  holderOf({ machine: { agent }, name }: Service): LeaseHolder | undefined {
    const isLive = ({ keys, untilMs }: Lease) =>
      untilMs > (agent?.clock.nowMs ?? 0) && keys.includes(`service:${name}`);
    return agent && this.#leasesOf(agent).findLast(isLive)?.holder;
  }

  /** When a rollout's lease on an agent has ended or will end. */
  leaseEndMs(agent: Agent, { spec }: ObservedRollout): number {
    const lease = this.#leasesOf(agent).findLast(({ holder }) => holder.id === spec.id);
    return lease?.untilMs ?? Number.NEGATIVE_INFINITY;
  }

  /** How long an agent has been running without a query from a machine. */
  silenceMs(agent: Agent, from: Machine): number {
    return agent.clock.nowMs - (this.#heardMs.get(agent)?.get(from) ?? agent.startedMs);
  }

  #leasesOf(agent: Agent): Lease[] {
    return [...(this.#leases.get(agent)?.values() ?? [])];
  }

  #noteLease(agent: Agent, { to, name, input }: Query, status: unknown): void {
    const { nowMs } = agent.clock;
    const leases = this.#leases.get(agent) ?? new Map<unknown, Lease>();
    this.#leases.set(agent, leases);
    const lease = leases.get(input['token']);
    if (lease !== undefined) {
      if (status === 'renewed') lease.untilMs = nowMs + leaseTtlMs;
      if (name === 'release' || status === 'expired')
        lease.untilMs = Math.min(lease.untilMs, nowMs);
    } else if (status === 'granted') {
      const { holder, keys } = input as Pick<Lease, 'holder' | 'keys'>;
      leases.set(input['token'], { holder, keys, untilMs: nowMs + leaseTtlMs });
      this.#grantors.set(holder.id, (this.#grantors.get(holder.id) ?? new Set<Machine>()).add(to));
    }
  }

  #noteAdmission({ from, to, input, sentMs }: Query): void {
    const envelope = input['envelope'] as Envelope;
    const id = specIdOf(envelope.spec);
    const rollout = this.#rollouts.get(id) ?? {
      spec: readRolloutSpec(envelope) as RolloutSpec,
      coordinator: from,
      beganMs: sentMs,
      targets: new Set(),
    };
    this.#rollouts.set(id, rollout);
    rollout.targets.add(to);
    const service = to.services.get(rollout.spec.resource);
    if (service !== undefined) to.world.stops.admitted(service, id);
  }

  #noteStep(query: Query): void {
    const { from, to, input, sentMs } = query;
    const rollout = this.#rollouts.get(String(input['rollout']));
    if (rollout === undefined) return;
    const step = input['step'] as StepName;
    const { id, resource } = rollout.spec;
    // A node also replies `started` to a step that it has run before.
    const key = stepKeyOf(query);
    if (this.#steps.has(key)) return;
    this.#steps.add(key);
    to.world.tell(`${from.name} tells ${to.name} ${step} ${resource} (${id.slice(0, 6)})`);
    const service = serviceOf(query);
    const decidedMs = this.#firstSentMs.get(key) ?? sentMs;
    if (service !== undefined && step !== 'prepare' && step !== 'migrate')
      this.#orders[pluginOf(resource)].set(service, { rollout, step, sentMs, decidedMs });
  }

  #noteHalt(query: Query): void {
    const service = serviceOf(query);
    const order = service && this.lastOrder(service, query.plugin as PluginName);
    if (order !== undefined && order.rollout.spec.id === query.input['rollout'])
      order.haltedMs ??= query.to.world.clock.nowMs;
  }
}

/** The service of the app, the file or the secrets that a message is about. */
export function serviceOf({ to, input }: Query): Service | undefined {
  return to.services.get(String(input['resource']).replace(/[./].*/, ''));
}

function stepKeyOf({ to, input }: Query): string {
  return `${input['rollout']} ${to.name} ${input['step']}`;
}
