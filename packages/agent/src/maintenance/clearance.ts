// See docs/internals/protocol/rollouts.md, "Maintenance".

import type { Reply } from '@tserf/client';
import { byCodePoint, printable, shortList } from '@tserf/core/internal';
import type { ServiceReport } from '../health/service-report.js';
import type { ObservedAvailability, ServiceAvailability } from '../health/vocabulary.js';
import { type LeaseAsker, type LeaseScope, NodeLease, serviceKey } from '../leases/holder.js';
import { leaseLimits } from '../leases/limits.js';
import {
  describeOtherNodes,
  lastNodeRemedy,
  mayBeInPool,
  mayGoDown,
  type OtherNode,
} from '../leases/may-go-down.js';
import { type LeaseHolder, leaseProtocol } from '../leases/protocol.js';
import { nodesWithRelease } from '../status/find-nodes.js';
import { askEach, askOne, liveNames, type MaintenanceHost } from './host.js';
import type { Obstacle } from './protocol.js';

/**
 * Number of other nodes to lease per service and pool. More than one is leased because a fresh check may
 * reveal that a chosen node has stopped serving.
 */
const witnessLimit = 3;

/** The availability that a service's nodes have reported. */
interface ServiceNodes {
  readonly service: string;
  /** Availability on the node that is being taken out of service. */
  readonly own: ObservedAvailability;
  readonly pools: OtherNode['pools'];
  readonly others: readonly OtherNode[];
}

/**
 * Up to 16 of the node's services (as many as one lease can cover), and the nodes that run them.
 */
interface Group {
  readonly scope: LeaseScope;
  readonly services: readonly ServiceNodes[];
  /** The live members that have a service according to the inventory, but did not report. */
  silentOf(service: string): readonly string[];
}

/**
 * Decides whether a live node can be taken out of service. Like a rollout, it leases the node and a
 * few other nodes for each service, so that no rollout or other maintenance command can take those
 * nodes out of service at the same time.
 */
export class Clearance {
  readonly #host: MaintenanceHost;
  readonly #node: string;
  readonly #services: readonly string[];
  readonly #allowDowntime: boolean;
  readonly #groups: Group[] = [];
  readonly #leases: NodeLease[] = [];

  constructor(
    host: MaintenanceHost,
    node: string,
    services: readonly string[],
    allowDowntime: boolean,
  ) {
    this.#host = host;
    this.#node = node;
    this.#services = services.toSorted(byCodePoint);
    this.#allowDowntime = allowDowntime;
  }

  /** Collects cached state from all members, without taking leases or running checks. */
  async survey(): Promise<Obstacle | undefined> {
    const remaining = [...this.#services];
    while (remaining.length > 0) {
      const obstacle = await this.#surveyGroup(remaining.splice(0, leaseLimits.services));
      if (obstacle !== undefined) return obstacle;
    }
    // What the nodes remember about their pools may be outdated, so it is no reason to refuse yet.
    const surveyed = this.#groups.flatMap(({ services }) => services);
    const obstacle = this.#obstacleAmong(surveyed.map((nodes) => ({ ...nodes, pools: [] })));
    // Don't report an `unsettled` obstacle yet, because the fresh checks in `acquire` may clear it.
    return obstacle?.status === 'unsettled' ? undefined : obstacle;
  }

  /**
   * Acquires the 30-second leases and decides based on fresh checks. Call `survey` first, and
   * always call `release` afterward.
   */
  async acquire(holder: LeaseHolder): Promise<Obstacle | undefined> {
    const checked: ServiceNodes[] = [];
    for (const { scope, services, silentOf } of this.#groups) {
      const names = new Set([this.#node, ...services.flatMap(witnessesOf)]);
      const leases = new Map<string, NodeLease>();
      // Acquire in a fixed order, so that when two commands race, one of them gets all of its
      // leases.
      for (const name of [...names].sort(byCodePoint)) {
        const lease = new NodeLease(leaseAsker(this.#host), name, scope, holder);
        this.#leases.push(lease);
        const result = await lease.keep();
        if (result.status === 'held') return waitingFor(result.by);
        if (result.status === 'silent') return unanswered(name, undefined);
        leases.set(name, lease);
      }
      const reportOf = (name: string, service: string) => leases.get(name)?.report(service);
      checked.push(...this.#nodesOf(scope.services, [...names], reportOf, silentOf));
    }
    const stale = this.#leases.find(({ isFresh }) => !isFresh);
    if (stale !== undefined)
      return { status: 'unsettled', reason: 'the checks are taking too long' };
    return this.#obstacleAmong(checked);
  }

  async release(): Promise<void> {
    await Promise.all(this.#leases.map((lease) => lease.release()));
  }

  async #surveyGroup(services: readonly string[]): Promise<Obstacle | undefined> {
    const scope = { keys: services.map(serviceKey), services };
    const replies = await askEach(
      this.#host,
      liveNames(this.#host),
      leaseProtocol.queries.survey,
      scope,
    );
    const surveys = new Map(
      [...replies].flatMap(([name, reply]) =>
        reply.status === 'ok' ? [[name, reply.output]] : [],
      ),
    );
    if (!surveys.has(this.#node)) return unanswered(this.#node, replies.get(this.#node));
    // Ignore preemptible holders, because maintenance preempts reconciliation just as a rollout
    // does. A node that is in the middle of reconciling reports `changing`.
    for (const { holder } of surveys.values())
      if (holder?.isPreemptible === false) return waitingFor(holder);
    const inventory = await this.#host.inventory();
    const unheard = inventory.filter(({ name, isAlive }) => isAlive && !surveys.has(name));
    const reportOf = (name: string, service: string) =>
      surveys.get(name)?.services.find((report) => report.name === service);
    const silentOf = (service: string) =>
      nodesWithRelease(unheard, service).map(({ name }) => name);
    const members = [...surveys.keys()];
    this.#groups.push({
      scope,
      silentOf,
      services: this.#nodesOf(services, members, reportOf, silentOf),
    });
    return undefined;
  }

  #nodesOf(
    services: readonly string[],
    members: readonly string[],
    reportOf: (member: string, service: string) => ServiceReport | undefined,
    silentOf: Group['silentOf'],
  ): ServiceNodes[] {
    const names = members.filter((name) => name !== this.#node).sort(byCodePoint);
    const other = (name: string, report: Omit<OtherNode, 'name' | 'recordType'> | undefined) =>
      report === undefined
        ? []
        : { ...report, name, recordType: this.#host.store.effectOn(name)?.type };
    return services.map((service) => ({
      service,
      own: reportOf(this.#node, service)?.availability ?? 'unknown',
      pools: reportOf(this.#node, service)?.pools,
      others: [
        ...names.flatMap((name) => other(name, reportOf(name, service))),
        ...silentOf(service).flatMap((name) => other(name, { availability: 'unknown' })),
      ],
    }));
  }

  #obstacleAmong(services: readonly ServiceNodes[]): Obstacle | undefined {
    const allowDowntime = this.#allowDowntime;
    const verdicts = services.map((nodes) => ({
      ...nodes,
      ...mayGoDown({ ...nodes, purpose: 'maintenance', allowDowntime }),
    }));
    const lost = verdicts.filter((verdict) => verdict.answer === 'no');
    if (lost.length > 0) return lastServing(this.#node, lost);
    const delays = verdicts
      .filter((verdict) => verdict.answer === 'wait')
      .map(({ service, unsettled }) => delayFor(service, unsettled));
    return delays.find(({ status }) => status === 'waiting') ?? delays[0];
  }
}

export function unanswered(node: string, reply: Reply<unknown> | undefined): Obstacle {
  if (reply?.status === 'error' && reply.code !== 'BUSY')
    return { status: 'refused', reason: `${node} says: ${reply.message}` };
  const reason = `${node} is listed as alive but is not responding (is it a Serf agent or an embedded member?)`;
  return { status: 'unsettled', reason };
}

function waitingFor({ description }: LeaseHolder): Obstacle {
  return { status: 'waiting', reason: `${description} is in progress` };
}

function lastServing(
  node: string,
  services: readonly (ServiceNodes & { readonly pool?: string | undefined })[],
): Obstacle {
  const described = services.map(({ service, pool, others }) =>
    pool === undefined
      ? `${service} (${describeOtherNodes(others) || 'no other live node runs it'})`
      : `${service} through ${printable(pool)}`,
  );
  const remedy = lastNodeRemedy(services.flatMap(({ others }) => others));
  const reason = `${node} is the last node that serves ${shortList(described, 3)}. ${remedy}`;
  return { status: 'refused', reason };
}

function delayFor(service: string, unsettled: readonly OtherNode[]): Obstacle {
  if (unsettled.some(({ availability }) => availability === 'changing'))
    return { status: 'waiting', reason: `another node that runs ${service} is being updated` };
  const reason = `no other node that runs ${service} is known to be serving (${describeOtherNodes(unsettled)})`;
  return { status: 'unsettled', reason };
}

function witnessesOf({ pools = [], others }: ServiceNodes): string[] {
  const eligible = others.filter(({ recordType }) => recordType === undefined);
  const withState = (state: ServiceAvailability) =>
    eligible.filter(({ availability }) => availability === state);
  const ranked = [...withState('serving'), ...withState('pending'), ...withState('rejected')];
  return [undefined, ...pools]
    .flatMap((pool) => ranked.filter((other) => mayBeInPool(other, pool)).slice(0, witnessLimit))
    .map(({ name }) => name);
}

function leaseAsker(host: MaintenanceHost): LeaseAsker {
  return {
    nowMs: () => host.clock.nowMs(),
    async askAgent(member, name, input) {
      const reply = await askOne(host, member, leaseProtocol.queries[name], input as never);
      return reply === undefined ? { failure: 'silent' } : { reply: reply as never };
    },
  };
}
