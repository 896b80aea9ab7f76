// See docs/internals/protocol/rollouts.md, "Reconciliation".
//
// A node coordinates its own reconciliation, because another member's steps would be unsigned. If
// each node leased the whole service, a thousand returning nodes would send a million messages, and
// update one at a time.

import {
  isOutOfService,
  isUnsettled,
  type LeaseHolder,
  type LeaseScope,
  mayBeInPool,
  mayGoDown,
  NodeLease,
  nodesWithRelease,
  type OtherNode,
  renewMs,
  type ServiceAvailability,
  type Takedown,
} from '@tserf/agent/experimental';
import { nodesWithService, printable } from '@tserf/agent/plugin';
import type { SpecStore } from '../desired-state/spec-store.js';
import { askEach, type Member, type RolloutHost, shuffled } from '../host/host.js';
import { scopeOf } from '../leases/keys.js';
import { clipReason } from '../protocol/limits.js';
import { batchSize } from '../protocol/plan.js';
import type { VersionSpec } from '../protocol/spec.js';
import { foreseeImpact } from '../switching/overlap.js';

/** Number of members that are surveyed at a time. */
const searchWidth = 32;

/**
 * Maximum number of other nodes to lease. If a very small batch size would require more escorts
 * than this, the batch size is only enforced approximately.
 */
const escortsLimit = 16;

/** How long to wait for a node's health check. */
const pendingLimitMs = 5_000;
const pendingPollMs = 500;

/** Why a node may not change right now. */
export interface Deferral {
  readonly code: 'busy' | 'last-serving-node';
  readonly reason: string;
}

type Server = Pick<OtherNode, 'name' | 'pools'>;

interface Escort extends Server {
  readonly offer: string;
  readonly isServing: boolean;
}

/**
 * The leases that a node holds while it reconciles itself. A node that is not serving needs only
 * its own lease. A serving node also leases a few other nodes (escorts), which cannot change in the
 * meantime. For example, if each node takes three escorts, at most a quarter of the nodes change at
 * a time. At least one escort must be serving, so the service stays up. This takes a constant
 * number of messages, no matter how many nodes are behind.
 */
export class ReconciliationLeases {
  /** Set if the change is allowed only because its versions overlap. */
  mustOverlap = false;
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #spec: VersionSpec;
  readonly #isLocal: boolean;
  readonly #service: string | undefined;
  readonly #scope: LeaseScope;
  readonly #holder: LeaseHolder;
  readonly #own: NodeLease;
  #escorts: readonly NodeLease[] = [];
  readonly #released = new AbortController();

  /** @param options `isLocal` means that the change interrupts nothing, so it needs no escorts. */
  constructor(host: RolloutHost, store: SpecStore, spec: VersionSpec, { isLocal = false } = {}) {
    const resource = host.resource(spec.resource);
    const coordinator = host.self.name;
    this.#host = host;
    this.#store = store;
    this.#spec = spec;
    this.#isLocal = isLocal;
    this.#service = resource?.service;
    this.#scope = scopeOf(host, spec.resource, this.#service === undefined ? [] : [this.#service]);
    this.#holder = {
      id: host.newId(),
      coordinator,
      description: `the reconciliation of ${spec.resource} on ${coordinator}`.slice(0, 300),
      sinceMs: host.clockMs(),
      isPreemptible: true,
    };
    this.#own = this.#leaseOn(coordinator);
  }

  /** False once a rollout has preempted the lease on this node. */
  get isValid(): boolean {
    return this.#host.leases.holderOf(this.#scope.keys)?.id === this.#holder.id;
  }

  /**
   * Runs `change` while holding the leases. If the leases cannot be acquired right now, resolves to
   * the reason instead.
   *
   * @param first Runs before the escorts are leased, while holding only this node's lease. Put slow
   *   work here, so that the escorts' reports are still fresh when `change` runs.
   */
  async run(
    change: () => Promise<void>,
    first?: () => Promise<void>,
  ): Promise<Deferral | undefined> {
    try {
      if (first !== undefined && (await this.#own.keep()).status === 'granted') await first();
      const deferral = await this.#acquire();
      if (deferral !== undefined) return deferral;
      this.#keepRenewing();
      await change();
      return undefined;
    } finally {
      this.#released.abort();
      const leases = [this.#own, ...this.#escorts];
      await Promise.all(leases.map((lease) => lease.release()));
    }
  }

  async #acquire(): Promise<Deferral | undefined> {
    const service = this.#service;
    const own = await this.#settled(this.#own);
    if (typeof own === 'object') return own;
    if (isUnsettled(own)) return busy(`${service} to settle on this node`);
    if (this.#isLocal || isOutOfService(own)) return undefined;

    const pools = (service && this.#own.report(service)?.pools) || [];
    const found = await this.#findEscorts(pools);
    if ('code' in found) return found;
    this.#escorts = found.escorts.map(({ name, offer }) => this.#leaseOn(name, offer));
    const results = await Promise.all(this.#escorts.map((lease) => this.#settled(lease)));
    const deferral = results.find((result) => typeof result === 'object');
    if (deferral !== undefined) return deferral;
    if (service === undefined) return undefined;

    const others = [
      ...this.#escorts.map((lease) =>
        this.#other(
          { name: lease.node, pools: lease.report(service)?.pools },
          lease.availability(service) ?? 'unknown',
        ),
      ),
      // Without a lease, a node can't be relied on, but it shows that this one is not the only one.
      ...found.unleased.map((server) => this.#other(server, 'gone')),
    ];
    // The spec's `allowDowntime` applied to its rollout, and not to an unattended restart later on.
    const verdictFor = (purpose: Takedown['purpose']) =>
      mayGoDown({ purpose, allowDowntime: false, own: own ?? 'unknown', pools, others });
    // With witnesses, it makes no difference whether the versions overlap.
    if (verdictFor('avoidable-restart').answer === 'yes') return undefined;
    const impact = await foreseeImpact(this.#host, this.#spec.resource, this.#spec);
    this.mustOverlap = impact.type === 'overlap';
    if (this.mustOverlap) return undefined;
    if (impact.type === 'slow-balancer') {
      const reason = `waiting, because ${impact.obstacle} (to restart ${service} anyway, roll out ${this.#spec.version} with -allow-downtime)`;
      return { code: 'last-serving-node', reason: clipReason(reason) };
    }
    const verdict = verdictFor('restart');
    if (verdict.answer === 'yes') return undefined;
    if (verdict.answer === 'wait') return busy(`${service} to settle on another node`);
    const route = verdict.pool === undefined ? '' : ` through ${printable(verdict.pool)}`;
    const reason = `waiting, because this is the last node that serves ${service}${route} (bring another node back, or roll out ${this.#spec.version} with -allow-downtime)`;
    return { code: 'last-serving-node', reason: clipReason(reason) };
  }

  #other({ name, pools }: Server, availability: OtherNode['availability']): OtherNode {
    return { name, availability, pools, recordType: this.#host.leases.recordOf(name)?.type };
  }

  /** Acquires a lease, and resolves to the availability of the service on that node. */
  async #settled(lease: NodeLease): Promise<ServiceAvailability | Deferral | undefined> {
    const untilMs = this.#host.nowMs() + pendingLimitMs;
    for (;;) {
      const result = await lease.keep();
      if (result.status === 'held') return busy(result.by.description);
      if (result.status === 'silent') return busy(`${lease.node} to respond`);
      const availability = this.#service && lease.availability(this.#service);
      if (availability !== 'pending' || this.#host.nowMs() > untilMs)
        return availability || undefined;
      await this.#host.pause(pendingPollMs);
    }
  }

  /**
   * Surveys random members until there are enough escorts, with a serving one for each of `pools`.
   * `unleased` lists the remaining nodes of the service.
   */
  async #findEscorts(
    pools: readonly string[],
  ): Promise<{ escorts: readonly Escort[]; unleased: readonly Server[] } | Deferral> {
    const host = this.#host;
    const service = this.#service;
    const others = host.members().filter(({ name }) => name !== host.self.name);
    const alive = others.filter(({ status }) => status === 'alive');
    const isTarget = (member: Member) =>
      this.#store.desiredFor(member, this.#spec.resource) !== undefined;
    const targets = alive.filter(isTarget);
    const servers = await this.#listedServers(targets);
    const rest = alive.filter((member) => !isTarget(member) && servers.has(member.name));
    const candidates = [...shuffled(host, targets), ...shuffled(host, rest)];
    const count = targets.length + 1;
    const perBatch = Math.ceil(count / batchSize(this.#spec.plan, count));
    const wanted = Math.min(escortsLimit, Math.max(service === undefined ? 0 : 1, perBatch - 1));

    const found: Escort[] = [];
    const reported = new Set<string>();
    const witnessIn = (pool?: string) =>
      found.find((each) => each.isServing && mayBeInPool(each, pool));
    const isEnough = () =>
      found.length >= wanted && (service === undefined || [undefined, ...pools].every(witnessIn));
    for (let start = 0; start < candidates.length && !isEnough(); start += searchWidth) {
      const batch = candidates.slice(start, start + searchWidth);
      // One try is enough, because a silent server counts as lost, and reconciliation is retried.
      const { replies } = await askEach(
        batch.map(({ name }) => name),
        (name) => host.askAgent(name, 'survey', this.#scope),
        { tries: 1 },
      );
      for (const member of batch) {
        const survey = replies.get(member.name)?.reply;
        if (survey === undefined) continue;
        const { holder, offer, services } = survey;
        if (holder !== undefined && !holder.isPreemptible) return busy(holder.description);
        const availability = service === undefined ? 'serving' : services[0]?.availability;
        // A server whose plugin is restarting reports nothing, and must still count.
        if (availability === undefined) continue;
        reported.add(member.name);
        if (availability === 'empty' && !isTarget(member)) continue;
        const isServing = availability === 'serving' && !host.leases.recordOf(member.name);
        found.push({ name: member.name, pools: services[0]?.pools, offer, isServing });
      }
    }
    found.sort((one, other) => Number(other.isServing) - Number(one.isServing));
    const escorts = new Set([
      ...found.slice(0, wanted),
      ...pools.flatMap((pool) => witnessIn(pool) ?? []),
    ]);
    const unheard = [...servers].filter((name) => name !== host.self.name && !reported.has(name));
    const unleased = [
      ...found.filter((each) => !escorts.has(each)),
      ...unheard.map((name) => ({ name })),
    ];
    return { escorts: [...escorts], unleased };
  }

  /**
   * Returns the nodes that count for the service even if they don't respond. These include the live
   * `targets` that are still empty, or else a single lost survey would make this the only node.
   */
  async #listedServers(targets: readonly Member[]): Promise<ReadonlySet<string>> {
    const service = this.#service;
    if (service === undefined) return new Set();
    const nodes = await this.#host.inventory();
    const targetNames = new Set(targets.map(({ name }) => name));
    const listed = [
      ...nodesWithRelease(nodes, service),
      ...nodesWithService(nodes, service).filter(({ name }) => targetNames.has(name)),
    ];
    return new Set(listed.map(({ name }) => name));
  }

  #keepRenewing(): void {
    const renew = () => Promise.all([this.#own, ...this.#escorts].map((lease) => lease.keep()));
    const options = { wait: renewMs, waitsFirst: true, signal: this.#released.signal };
    void this.#host.supervise('renewing leases', renew, options);
  }

  #leaseOn(node: string, offer?: string): NodeLease {
    const lease = new NodeLease(this.#host, node, this.#scope, this.#holder);
    lease.token = offer;
    return lease;
  }
}

function busy(what: string): Deferral {
  return { code: 'busy', reason: clipReason(`waiting for ${what}`) };
}
