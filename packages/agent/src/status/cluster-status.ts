import { byCodePoint } from '@tserf/core/internal';
import type { Balancer } from '../health/pools/balancers.js';
import { instanceStates, serviceStates } from '../health/vocabulary.js';
import { isHung } from '../node/tags/unfit-tag.js';
import { isOverdue, type StatusFacts, sinceOf } from './facts.js';
import { headlineOf, unjoinedHeadline } from './headline.js';
import {
  hasRelease,
  idleInstances,
  instanceOf,
  isStopping,
  offeredFailingNodes,
  type Placement,
} from './instances.js';
import { nodeStates } from './node-states.js';
import { type Node, nodesOf } from './nodes.js';
import { doubtAboutOutage, isUnselected, type PlacedPool } from './pool-verdicts.js';
import type {
  ClusterStatus,
  InventoryNode,
  NodeSummary,
  ServiceInstance,
  ServiceSummary,
} from './protocol.js';
import { serviceWarnings } from './service-warnings.js';
import { inventorySites, sitesOf } from './site-verdicts.js';
import { newestStop } from './stops.js';

/**
 * Computes the state of every service and node. The CLI, the dashboard, the metrics and alerts all
 * use its result. This is a pure function; to get the status of a running cluster, use
 * `context.status()` in a plugin or `readStatus` in a command.
 */
export function clusterStatus(facts: StatusFacts): ClusterStatus {
  const all = nodesOf(facts);
  const nodes = all
    .filter(({ isExempt }) => !isExempt)
    .map((node) => summarizeNode(node, facts))
    .sort(worstFirst(nodeStates, ({ name }) => name));
  const previous = new Map(facts.previous?.services.map((service) => [service.name, service]));
  const pools = poolsOf(all);
  const services = [...placementsOf(all, pools)]
    .map(([name, placements]) => summarizeService(name, placements, previous.get(name), facts))
    .sort(worstFirst(serviceStates, ({ name }) => name));
  const { isSettled = true, hasJoined = true } = facts;
  const headline = headlineOf(services, nodes, (service) => pools.has(service));
  // An agent may be unable to join because all the others are down, which must not hide the outage.
  const canTell = isSettled && (hasJoined || headline.level === 'critical');
  return {
    atMs: facts.nowMs,
    graceMs: facts.graceMs,
    isSettled,
    headline: canTell ? headline : unjoinedHeadline,
    services,
    nodes,
  };
}

/** Returns what the nodes that `clusterStatus` lists are running, sorted by name. */
export function inventoryNodes(facts: StatusFacts): InventoryNode[] {
  return nodesOf(facts)
    .filter(({ isExempt }) => !isExempt)
    .map(({ name, absence, plugins, services, pools, previous }) => ({
      name,
      isAlive: absence === undefined,
      hasShutDown: absence?.cause === 'stopped',
      isForeign:
        plugins === undefined && facts.nowMs - sinceOf('alive', previous, facts) > entryLimitMs,
      plugins,
      services,
      ...inventorySites(pools),
    }))
    .sort((one, other) => byCodePoint(one.name, other.name));
}

/** Returns the nodes that `clusterStatus` lists and that maintain pools. */
export function balancerNodes(facts: StatusFacts): Balancer[] {
  return nodesOf(facts)
    .filter(({ isExempt, pools }) => !isExempt && pools.length > 0)
    .map(({ name, absence, maintenance, pools }) => ({
      name,
      isAlive: absence === undefined,
      hasShutDown: absence?.cause === 'stopped',
      isInMaintenance: maintenance !== undefined,
      pools,
    }));
}

/** A member's entry reaches every agent within this time, even if its announcement is lost. */
const entryLimitMs = 120_000;

function summarizeNode(node: Node, facts: StatusFacts): NodeSummary {
  const { absence, maintenance, tserfVersion } = node;
  const state = maintenance ? 'maintenance' : (absence?.cause ?? 'alive');
  return {
    name: node.name,
    state,
    sinceMs: maintenance?.atMs ?? absence?.sinceMs ?? sinceOf(state, node.previous, facts),
    isAlive: absence === undefined,
    isOverdue: state === 'stopped' && absence !== undefined && isOverdue(absence, facts),
    isEphemeral: node.isEphemeral,
    ...(tserfVersion !== undefined && { tserfVersion }),
    services: node.services.map(({ name }) => name),
    warnings: node.warnings.map(({ name, message }) => ({
      name,
      message,
      sinceMs: node.previous?.warnings.find((each) => each.name === name)?.sinceMs ?? facts.nowMs,
    })),
    ...(maintenance && {
      maintenance: { by: maintenance.by, untilMs: maintenance.untilMs, reason: maintenance.reason },
    }),
  };
}

/** Groups nodes by service name. */
function placementsOf(
  nodes: readonly Node[],
  pools: ReadonlyMap<string | undefined, PlacedPool[]>,
): Map<string, Placement[]> {
  const byService = new Map<string, Placement[]>();
  for (const node of nodes)
    for (const service of node.services) {
      const placements = byService.get(service.name) ?? [];
      placements.push({ node, service, pools: pools.get(service.name) ?? [] });
      byService.set(service.name, placements);
    }
  for (const [name, placements] of byService) {
    const isReplaced = placements.some((each) => !each.node.isExempt && hasRelease(each));
    const counted = placements.filter(
      (each) => !each.node.isExempt || (!isReplaced && hasRelease(each)),
    );
    if (counted.length === 0) byService.delete(name);
    else byService.set(name, counted);
  }
  return byService;
}

/** Groups pools by service name. */
function poolsOf(nodes: readonly Node[]): Map<string | undefined, PlacedPool[]> {
  const byService = new Map<string | undefined, PlacedPool[]>();
  for (const { name, pools, tags, absence, maintenance } of nodes.filter(
    ({ isExempt }) => !isExempt,
  ))
    for (const pool of pools) {
      const placed = byService.get(pool.service) ?? [];
      placed.push({
        ...pool,
        balancer: name,
        isAbsent: absence !== undefined || isHung(tags),
        isInMaintenance: maintenance !== undefined,
      });
      byService.set(pool.service, placed);
    }
  return byService;
}

/**
 * Returns the last stop that the nodes know of. Absent nodes may have missed the stop or the start, so
 * they count only if there is no other.
 */
function stopOf(placements: readonly Placement[]) {
  const live = placements.filter(({ node }) => node.absence === undefined);
  const witnesses = live.length > 0 ? live : placements;
  const lastStop = newestStop(witnesses.map(({ service }) => service));
  const isStarted = witnesses.some((each) => hasRelease(each) && !isStopping(each, lastStop));
  return { lastStop, stop: isStarted ? undefined : lastStop };
}

function summarizeService(
  name: string,
  placements: readonly Placement[],
  previous: ServiceSummary | undefined,
  facts: StatusFacts,
): ServiceSummary {
  const before = new Map(previous?.nodes.map((instance) => [instance.node, instance]));
  const { lastStop, stop } = stopOf(placements);
  const nodes = placements
    .map((placement) => instanceOf(placement, lastStop, before.get(placement.node.name), facts))
    .sort(worstFirst(instanceStates, ({ node }) => node));
  const pools = placements[0]?.pools ?? [];
  const apparent = stop === undefined ? serviceState(nodes, pools) : 'stopped';
  const looksDown = apparent === 'outage' || apparent === 'maintenance';
  const doubt = looksDown
    ? doubtAboutOutage(idleInstances(placements), offeredFailingNodes(placements), pools)
    : undefined;
  const state = doubt === undefined ? apparent : 'unknown';
  // A doubt neither delays an alert, nor raises one about maintenance.
  const isInGrace =
    apparent === 'maintenance' ? state === 'unknown' : isServiceInGrace(apparent, nodes);
  const sites = sitesOf(pools);
  return {
    name,
    state,
    ...(doubt !== undefined && { reason: doubt }),
    sinceMs: sinceOf(state, previous, facts),
    isInGrace,
    serving: nodes.filter(({ state }) => state === 'serving' || state === 'unchecked').length,
    total: nodes.length,
    ...(stop && { stop }),
    versions: versionsOf(nodes),
    warnings: serviceWarnings({ instances: nodes, pools }),
    ...(sites.length > 0 && { sites }),
    nodes,
  };
}

function serviceState(
  nodes: readonly ServiceInstance[],
  pools: readonly PlacedPool[],
): ServiceSummary['state'] {
  const states = new Set(nodes.map(({ state }) => state));
  const isBroken = states.has('down') || states.has('rejected') || states.has('offline');
  if (states.has('serving')) return isBroken ? 'degraded' : 'ok';
  if (states.has('unchecked')) return isBroken ? 'degraded' : 'unchecked';
  if (states.has('unknown')) return 'unknown';
  if (isBroken) return 'outage';
  if (states.has('starting')) return 'starting';
  // One node's maintenance doesn't explain why another one that could serve is drained.
  if (nodes.some(({ node, state }) => state === 'drained' && !isUnselected(node, pools)))
    return 'outage';
  if (states.has('maintenance')) return 'maintenance';
  return states.has('drained') ? 'outage' : 'undeployed';
}

function isServiceInGrace(
  state: ServiceSummary['state'],
  nodes: readonly ServiceInstance[],
): boolean {
  if (nodes.some(({ state, isInGrace }) => ['down', 'rejected'].includes(state) && !isInGrace))
    return false;
  if (state === 'degraded')
    return nodes.every(({ state, isInGrace }) => state !== 'offline' || isInGrace);
  // One node in its grace period is enough, because the outage ends as soon as any node returns.
  return (
    ['outage', 'starting', 'unknown'].includes(state) && nodes.some(({ isInGrace }) => isInGrace)
  );
}

function versionsOf(nodes: readonly ServiceInstance[]): string[] {
  const counts = new Map<string, number>();
  for (const { version } of nodes)
    if (version !== undefined) counts.set(version, (counts.get(version) ?? 0) + 1);
  return [...counts]
    .sort(([a, countOfA], [b, countOfB]) => countOfB - countOfA || byCodePoint(a, b))
    .map(([version]) => version);
}

function worstFirst<T extends { readonly state: string }>(
  order: readonly string[],
  nameOf: (item: T) => string,
): (a: T, b: T) => number {
  return (a, b) =>
    order.indexOf(a.state) - order.indexOf(b.state) || byCodePoint(nameOf(a), nameOf(b));
}
