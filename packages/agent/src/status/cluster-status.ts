import type { Tags } from '@tserf/core';
import { byCodePoint } from '@tserf/core/internal';
import type { Balancer } from '../health/pools/balancers.js';
import type { PublishedPool } from '../health/pools/pool.js';
import type { LocalService, ServiceStop } from '../health/service-report.js';
import { type Doubt, instanceStates, serviceStates } from '../health/vocabulary.js';
import type { NodeRecord } from '../node/node-record.js';
import { downServices } from '../node/tags/down-tag.js';
import { drainedServices, isDrained } from '../node/tags/drain-tag.js';
import { isHung } from '../node/tags/unfit-tag.js';
import { type Absence, absenceOf, type NodeWarning, type StatusFacts } from './facts.js';
import { headlineOf, unjoinedHeadline } from './headline.js';
import { nodeStates } from './node-states.js';
import { isKept, isRunning, isUnselected, type PlacedPool, poolVerdict } from './pool-verdicts.js';
import type {
  ClusterStatus,
  InventoryNode,
  NodeSummary,
  ServiceInstance,
  ServiceSummary,
} from './protocol.js';
import { serviceWarnings } from './service-warnings.js';
import { inventorySites, sitesOf } from './site-verdicts.js';
import { isUnderStop, newestStop } from './stops.js';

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
  const services = [...placementsOf(all)]
    .map(([name, placements]) => summarizeService(name, placements, previous.get(name), facts))
    .sort(worstFirst(serviceStates, ({ name }) => name));
  const { isSettled = true, hasJoined = true } = facts;
  const headline = headlineOf(services, nodes);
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

/** An instance may be unknown for this long while a plugin restarts and runs its first checks. */
const unknownGraceMs = 30_000;

/** A balancer may reject an instance for this long while it restarts without a drain. */
const rejectedGraceMs = 30_000;

/** The facts about one node, from all sources. */
interface Node {
  readonly name: string;
  /** Empty unless the node is alive. */
  readonly tags: Tags;
  readonly services: readonly LocalService[];
  readonly plugins: readonly string[] | undefined;
  readonly tserfVersion: string | undefined;
  readonly warnings: readonly NodeWarning[];
  readonly pools: readonly PublishedPool[];
  readonly isEphemeral: boolean;
  /** Whether it may be absent only because this agent has not reached it yet. */
  readonly isUnreached: boolean;
  readonly absence: Absence | undefined;
  readonly maintenance: Extract<NodeRecord, { type: 'maintenance' }> | undefined;
  /**
   * Whether the node is ephemeral and permanently gone. Such a node is counted only for services
   * that have no other node.
   */
  readonly isExempt: boolean;
  readonly previous: NodeSummary | undefined;
}

interface Placement {
  readonly node: Node;
  readonly service: LocalService;
  /** The service's pools, on all nodes. */
  readonly pools: readonly PlacedPool[];
}

function nodesOf(facts: StatusFacts): Node[] {
  const members = new Map(facts.members.map((member) => [member.name, member]));
  const inventory = new Map(facts.inventory.map((known) => [known.node, known]));
  const records = new Map(facts.records.map((record) => [record.node, record]));
  const summaries = new Map(facts.previous?.nodes.map((node) => [node.name, node]));
  const names = new Set([...members.keys(), ...inventory.keys(), ...records.keys()]);
  return [...names].flatMap((name): Node[] => {
    const member = members.get(name);
    const known = inventory.get(name);
    const record = records.get(name);
    const previous = summaries.get(name);
    const absence = absenceOf(member?.status, known?.absence ?? absenceIn(previous), facts.nowMs);
    // Omit a removed or retired node only if it is absent. One that is still alive may have
    // rejected its retirement and still be receiving requests.
    if (absence !== undefined && (known?.isRemoved || record?.type === 'retired')) return [];
    // Serf agents and embedded members are not in the inventory, so they count as missing only
    // while they are listed as failed.
    const isMissed = known !== undefined || record !== undefined || member?.status === 'failed';
    if (absence !== undefined && !isMissed) return [];

    const tags = absence === undefined ? (member?.tags ?? {}) : {};
    const isEphemeral = known?.isEphemeral ?? false;
    const isGone = absence?.cause === 'stopped' || (absence && isOverdue(absence, facts));
    return [
      {
        name,
        tags,
        services: withDownServices(known?.services ?? [], tags),
        // A live node with a tombstone has come back, and its new entry has not arrived yet.
        plugins: known?.isRemoved ? undefined : known && (known.plugins ?? []),
        tserfVersion: known?.isRemoved ? undefined : known?.tserfVersion,
        warnings: absence === undefined ? withHungWarning(known?.warnings ?? [], tags) : [],
        pools: known?.pools ?? [],
        isEphemeral,
        isUnreached: member === undefined && facts.isSettled === false,
        absence,
        maintenance: record?.type === 'maintenance' ? record : undefined,
        isExempt: isEphemeral && isGone === true && record === undefined,
        previous,
      },
    ];
  });
}

function absenceIn(node: NodeSummary | undefined): Absence | undefined {
  if (node?.state !== 'failed' && node?.state !== 'stopped') return undefined;
  return { cause: node.state, sinceMs: node.sinceMs };
}

/** Adds any services that a script has listed in the `down` tag but that no plugin knows about. */
function withDownServices(services: readonly LocalService[], tags: Tags): readonly LocalService[] {
  const others = downServices(tags).filter((name) => !services.some((each) => each.name === name));
  return [...services, ...others.map((name): LocalService => ({ name, condition: 'ready' }))];
}

function withHungWarning(warnings: readonly NodeWarning[], tags: Tags): readonly NodeWarning[] {
  if (!isHung(tags)) return warnings;
  const message = 'its main thread is blocked, so no checks or handlers run (restart the agent)';
  return [{ name: 'agent', message }, ...warnings.filter(({ name }) => name !== 'agent')];
}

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
function placementsOf(nodes: readonly Node[]): Map<string, Placement[]> {
  const pools = poolsOf(nodes);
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

function hasRelease({ service }: Placement): boolean {
  return service.condition !== 'empty';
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

/** Whether a live node still runs a service, because it is stopping it or has missed the stop. */
function isStopping(placement: Placement, stop: ServiceStop | undefined): boolean {
  const { node, service } = placement;
  if (node.absence) return false;
  return service.isStopping || (hasRelease(placement) && isUnderStop(service, stop));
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
  const state = stop === undefined ? serviceState(nodes, pools) : 'stopped';
  const sites = sitesOf(pools);
  return {
    name,
    state,
    sinceMs: sinceOf(state, previous, facts),
    isInGrace: isServiceInGrace(state, nodes),
    serving: nodes.filter(({ state }) => state === 'serving' || state === 'unchecked').length,
    total: nodes.length,
    ...(stop && { stop }),
    versions: versionsOf(nodes),
    warnings: serviceWarnings({ instances: nodes, pools }),
    ...(sites.length > 0 && { sites }),
    nodes,
  };
}

function instanceOf(
  placement: Placement,
  lastStop: ServiceStop | undefined,
  previous: ServiceInstance | undefined,
  facts: StatusFacts,
): ServiceInstance {
  const { name: node, absence } = placement.node;
  const { version } = placement.service;
  // A drain that outlasts the grace period is no restart, and must raise an alert.
  const isRestarting =
    isKeptThroughRestart(placement) &&
    !isOverdue({ sinceMs: instanceSinceMs('starting', previous, facts) }, facts);
  const usual = isRestarting ? restartingVerdict : instanceState(placement);
  const verdict: Verdict = isStopping(placement, lastStop) ? { state: 'stopping' } : usual;
  const { state } = verdict;
  const offline = state === 'offline' ? absence : undefined;
  const sinceMs = offline?.sinceMs ?? instanceSinceMs(state, previous, facts);
  // A node that only a pool leaves out, such as a worker, is not about to come back.
  const isPlanned =
    (state === 'drained' && isDrained(placement.node.tags, placement.service.name)) ||
    offline?.cause === 'stopped';
  const mayBeRestarting =
    state === 'rejected' && placement.pools.some(isRunning) && !hasRelapsed(previous, facts);
  const isInGrace =
    state === 'starting' ||
    (state === 'unknown' && facts.nowMs - sinceMs < unknownGraceMs) ||
    (mayBeRestarting && facts.nowMs - sinceMs < rejectedGraceMs) ||
    (isPlanned && !isOverdue({ sinceMs }, facts));
  return { node, ...verdict, ...(version !== undefined && { version }), sinceMs, isInGrace };
}

/** Whether a rejected instance had served only briefly, which doesn't earn it a grace period. */
function hasRelapsed(previous: ServiceInstance | undefined, { nowMs }: StatusFacts): boolean {
  if (previous?.state === 'rejected') return !previous.isInGrace;
  const hasServed = previous?.state === 'serving' || previous?.state === 'unchecked';
  return hasServed && nowMs - previous.sinceMs < rejectedGraceMs;
}

/**
 * `rejected` and `unknown` share one grace period. Otherwise, a balancer whose agent keeps
 * restarting would renew it forever. So do `drained` and `starting`, for an app that keeps crashing.
 */
function instanceSinceMs(
  state: ServiceInstance['state'],
  previous: ServiceInstance | undefined,
  facts: StatusFacts,
): number {
  const isInDoubt = (each: typeof state) => each === 'rejected' || each === 'unknown';
  if (previous && isInDoubt(previous.state) && isInDoubt(state)) return previous.sinceMs;
  const isHeldBack = (each: typeof state) => each === 'drained' || each === 'starting';
  if (previous && isHeldBack(previous.state) && isHeldBack(state)) return previous.sinceMs;
  return sinceOf(state, previous, facts);
}

type Verdict = Pick<ServiceInstance, 'state' | 'reason' | 'isBuilding'>;

const doubtVerdicts: Record<Doubt, Verdict> = {
  'no-check': { state: 'unchecked' },
  'no-result': { state: 'unknown', reason: 'its check has no result yet' },
  inconclusive: { state: 'unknown', reason: 'its checks are inconclusive' },
  'no-plugin': { state: 'unknown', reason: 'the plugin that checks it is not running' },
};

const unconfirmedVerdict: Verdict = {
  state: 'unknown',
  reason: 'it was the last server of a pool that cannot be read now',
};

const restartingVerdict: Verdict = {
  state: 'starting',
  reason: 'it is drained, but gets requests as the last server',
};

/** Whether visitors reach an instance whose checks may be paused, so that nobody knows what they get. */
function isKeptThroughRestart({ node, service, pools }: Placement): boolean {
  if (!isKept(node.name, pools) || !isDrained(node.tags, service.name)) return false;
  if (isDown(node, service) || service.condition === 'empty') return false;
  return service.condition === 'starting' || (isDrainedByName(node, service) && !service.isBehind);
}

/** A rollout drains a service by name, whereas maintenance sets `drain=true`. */
function isDrainedByName({ tags }: Node, service: LocalService): boolean {
  return drainedServices(tags) !== 'all' && isDrained(tags, service.name);
}

function instanceState({ node, service, pools }: Placement): Verdict {
  if (isKept(node.name, pools) && !isDrainedByName(node, service) && isWorking(node, service))
    return isKept(node.name, pools.filter(isRunning)) ? checkVerdict(service) : unconfirmedVerdict;
  if (node.maintenance) return { state: 'maintenance' };
  if (service.stop !== undefined) return { state: node.absence ? 'offline' : 'stopped' };
  if (node.isUnreached && service.condition !== 'empty')
    return { state: 'unknown', reason: 'this agent has not reached the node yet' };
  if (node.absence) return { state: service.condition === 'empty' ? 'empty' : 'offline' };
  // Load balancers act on the tags, so the tags are authoritative. The inventory only explains why
  // a service is drained, and has the names that don't fit.
  if (isDown(node, service)) return { state: 'down' };
  if (service.condition === 'empty')
    return { state: 'empty', ...(service.isBuilding && { isBuilding: true }) };
  if (isDrained(node.tags, service.name) && service.isBehind)
    return { state: 'drained', reason: 'it has not caught up with the desired state' };
  if (isDrained(node.tags, service.name))
    return { state: service.condition === 'starting' ? 'starting' : 'drained' };
  const lowered = poolVerdict(node.name, pools);
  if (lowered !== undefined) return lowered;
  if (isHung(node.tags)) return { state: 'unknown', reason: 'its agent hangs' };
  return checkVerdict(service);
}

function checkVerdict({ doubt }: LocalService): Verdict {
  return doubt === undefined ? { state: 'serving' } : doubtVerdicts[doubt];
}

function isDown({ tags }: Node, service: LocalService): boolean {
  return service.isDown || downServices(tags).includes(service.name);
}

/** Whether a live node has nothing against its own service, apart from a drain. */
function isWorking(node: Node, service: LocalService): boolean {
  if (node.absence || node.isUnreached || isHung(node.tags)) return false;
  return service.condition === 'ready' && !isDown(node, service);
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

function isOverdue({ sinceMs }: { readonly sinceMs: number }, facts: StatusFacts): boolean {
  return facts.nowMs - sinceMs >= facts.graceMs;
}

function sinceOf(
  state: string,
  previous: { readonly state: string; readonly sinceMs: number } | undefined,
  { nowMs }: StatusFacts,
): number {
  return previous?.state === state ? previous.sinceMs : nowMs;
}

function worstFirst<T extends { readonly state: string }>(
  order: readonly string[],
  nameOf: (item: T) => string,
): (a: T, b: T) => number {
  return (a, b) =>
    order.indexOf(a.state) - order.indexOf(b.state) || byCodePoint(nameOf(a), nameOf(b));
}
