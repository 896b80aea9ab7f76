// The coordinator's decision logic, as pure functions. See docs/internals/protocol/rollouts.md,
// "Availability" and "Order of the steps".

import {
  isUnsettled,
  mayBeInPool,
  mayGoDown,
  type ObservedAvailability,
  type OtherNode,
  type Takedown,
  type TakedownVerdict,
} from '@tserf/agent/experimental';
import { type Impact, obstacleOf } from '../protocol/impact.js';
import type { StepName } from '../protocol/messages.js';
import { batchSize, failureLimit } from '../protocol/plan.js';
import type { NodeState } from '../protocol/progress.js';
import type { RolloutSpec } from '../protocol/spec.js';

export interface PlanNode {
  readonly name: string;
  /** Undefined for a bystander, which runs one of the services but is not a target. */
  readonly state: NodeState | undefined;
  /** The service that a change interrupts on this target. */
  readonly service: string | undefined;
  /** Whether the node started changing before enough nodes had shown that the new version works. */
  readonly isCanary: boolean;
  /** Whether the node has rejected the spec for a reason that won't go away by itself. */
  readonly isRefusing: boolean;
  /** Whether the service was down before the node's change, and has not been up since. */
  readonly wasDown: boolean;
  /** Whether a companion, such as a worker, is down on a node that has the version. */
  readonly hasFailedCompanion?: boolean;
  /** Whether it is silent, and had nothing to serve when it was last heard. */
  readonly wasEmpty?: boolean;
  /** That of the node's next or running change. A node that has promised to overlap is held to it. */
  readonly impact?: Impact | undefined;
  /** Whether a node that is changing is back in service, and only has to stay healthy. */
  readonly isWatched?: boolean;
  /**
   * Whether the node was already gone when the rollout started. Such nodes don't count toward the
   * batch size.
   */
  readonly wasGone: boolean;
  /** Whether the node's last report is recent enough to be used when deciding to start a step. */
  readonly isRecent: boolean;
  readonly recordType: OtherNode['recordType'];
  /**
   * Returns undefined if the node does not run the service. If there is no service, a reachable
   * target counts as `serving`.
   */
  availability(service: string | undefined): ObservedAvailability | undefined;
  pools(service: string | undefined): OtherNode['pools'];
}

export interface Limits {
  readonly canary: number;
  /** Maximum number of nodes that may be out of service at the same time. */
  readonly batch: number;
  /** May be infinite. */
  readonly maxFailures: number;
  readonly allowDowntime: boolean;
  readonly allowRejections?: boolean | undefined;
  /** Whether to pause after the canaries. */
  readonly pauses: boolean;
  readonly isRollback?: boolean | undefined;
}

/** The steps that run on every target. */
export type NodeStep = Exclude<StepName, 'migrate'>;

type RollbackStep = 'revert' | 'undo';

/** The state of a node that is due for each step. */
export const statesBefore = {
  prepare: 'queued',
  apply: 'waiting',
  revert: 'unhealthy',
  undo: 'done',
} as const satisfies Record<NodeStep, NodeState>;

/**
 * The next action: start a step on these nodes, refresh their reports, mark them as `unhealthy`
 * (`blame`), or wait for a change.
 */
export type Action =
  | { readonly type: NodeStep | 'refresh' | 'blame'; readonly nodes: readonly string[] }
  | { readonly type: 'wait' };

type FailureCode = 'node-failed' | 'rejected' | 'last-serving-node' | 'no-healthy-node';

export interface Failure {
  readonly code: FailureCode;
  readonly node?: string | undefined;
  /** Set if `node` is the last serving node of this pool, but not of its service. */
  readonly pool?: string | undefined;
}

export type UpdateDecision =
  | Action
  | { readonly type: 'pause' }
  | { readonly type: 'commit' }
  | ({ readonly type: 'fail' } & Failure);

type UndoDecision = Action | { readonly type: 'finish' };

/** Maximum number of nodes that fetch the content concurrently. */
const preparingLimit = 50;

const wait = { type: 'wait' } as const;

/** Resolves a spec's plan for the number of targets that can be reached. */
export function limitsOf(
  { plan, type }: RolloutSpec,
  targetCount: number,
  { isPromoted = false },
): Limits {
  return {
    canary: plan.canary,
    batch: batchSize(plan, targetCount),
    maxFailures: failureLimit(plan),
    allowDowntime: plan.allowDowntime ?? false,
    allowRejections: plan.allowRejections,
    pauses: plan.pauseMs !== undefined && !isPromoted,
    isRollback: type === 'rollback',
  };
}

/**
 * Decides the next action of an update. The order of `nodes` breaks ties between candidates. The
 * caller completes a `Round` of reports before it acts on `apply` or `commit`.
 */
export function decideUpdate(limits: Limits, nodes: readonly PlanNode[]): UpdateDecision {
  const lapsed = nodes.filter(hasLapsed);
  if (lapsed.length > 0) return act('blame', lapsed);
  const failed = inState(nodes, 'failed', 'unhealthy', 'reverting');
  // A rollback tolerates failures, but must not go on to bring down one node after another.
  const isFatal = (node: PlanNode) => node.isCanary || (limits.isRollback && isIn(node, 'gone'));
  const fatal = failed.length > limits.maxFailures ? failed[0] : failed.find(isFatal);
  if (fatal !== undefined) return { type: 'fail', code: 'node-failed', node: fatal.name };
  const refusing = limits.allowRejections ? [] : nodes.filter((node) => node.isRefusing);
  if (failed.length + refusing.length > limits.maxFailures)
    return { type: 'fail', code: 'rejected', node: refusing[0]?.name };
  const revert = nextRollback('revert', limits, nodes);
  if (revert.type !== 'wait') return revert;
  const outage = limits.allowDowntime ? undefined : unavoidableOutage(nodes);
  // The step of a node that has died in it is about to fail, which may be the real cause.
  const isDying = inState(nodes, 'applying').some((node) => isIn(node, 'gone'));
  if (outage !== undefined) return isDying ? wait : { type: 'fail', ...outage };

  // Don't change any node until all nodes have accepted the content, except that nodes that are
  // unresponsive or busy with an earlier change don't hold up the others.
  const queued = inState(nodes, 'queued');
  const preparing = inState(nodes, 'preparing').filter(
    (node) => !isIn(node, 'changing', 'unknown'),
  );
  if (queued.length + preparing.length > 0)
    return act('prepare', queued.slice(0, Math.max(0, preparingLimit - preparing.length)));

  const proven = provenNodes(nodes);
  const remaining = inState(nodes, 'preparing', 'waiting');
  const isBusy = nodes.some(isChanging);
  const missingCanaries = countMissingCanaries(limits, nodes);
  const hasCanaries = missingCanaries <= 0 || remaining.length === 0;
  if (limits.pauses && hasCanaries && proven.some((node) => node.isCanary))
    return isBusy ? wait : { type: 'pause' };
  if (remaining.length === 0) return isBusy ? wait : conclude(nodes);
  const canaryRoom = missingCanaries > 0 ? missingCanaries : Number.POSITIVE_INFINITY;
  const candidates = new Set([...withUnprovenService(nodes), ...inState(nodes, 'waiting')]);
  const watched = countWatched(limits, nodes);
  return nextBatch('apply', [...candidates], { ...limits, canaryRoom, watched }, nodes);
}

/**
 * Counts the nodes that the next batch doesn't wait for, because they are only being watched. A new
 * version must have proven itself first, and gets no more than one batch ahead.
 */
function countWatched(limits: Limits, nodes: readonly PlanNode[]): number {
  const watched = inState(nodes, 'applying').filter((node) => node.isWatched && !node.isCanary);
  if (limits.isRollback) return watched.length;
  const isProven = provenNodes(nodes).length > 0 && countMissingCanaries(limits, nodes) <= 0;
  return isProven ? Math.min(limits.batch, watched.length) : 0;
}

/** Each service needs a canary, because a node that runs only a worker says nothing about the site. */
export function countMissingCanaries({ canary }: Limits, nodes: readonly PlanNode[]): number {
  const forServices = canary > 0 && withUnprovenService(nodes).length > 0 ? 1 : 0;
  return Math.max(canary - provenNodes(nodes).length, forServices);
}

function withUnprovenService(nodes: readonly PlanNode[]): PlanNode[] {
  const proven = new Set(provenNodes(nodes).map(({ service }) => service));
  return inState(nodes, 'waiting').filter(({ service }) => !proven.has(service));
}

/**
 * Returns the nodes that have shown that the new version works. Nodes whose app has no release yet
 * are excluded, because a file pushed to them is never health-checked.
 */
function provenNodes(nodes: readonly PlanNode[]): PlanNode[] {
  return inState(nodes, 'done').filter(
    (node) => !node.wasEmpty && !isIn(node, 'empty', 'down', 'rejected'),
  );
}

/** Decides the next action of a failed restart. Only the nodes that have gone down are restored. */
export function decideStop(limits: Limits, nodes: readonly PlanNode[]): UndoDecision {
  const lapsed = nodes.filter(hasLapsed);
  if (lapsed.length > 0) return act('blame', lapsed);
  return decideRollback(['revert'], limits, nodes);
}

/**
 * Decides the next action when undoing a failed rollout. A changed node is left alone if it is the
 * last one serving.
 */
export function decideUndo(limits: Limits, nodes: readonly PlanNode[]): UndoDecision {
  return decideRollback(['revert', 'undo'], limits, nodes);
}

/** Returns the nodes that keep serving while `node` changes, preferably with recent reports. */
export function witnessesFor<Node extends PlanNode>(node: Node, nodes: readonly Node[]): Node[] {
  const witnesses = new Servers(nodes).witnessesOf(node, new Set());
  return nodes.filter((each) => witnesses.includes(each));
}

/**
 * Whether the service can still do without a node that was chosen for a step but has not started it
 * yet.
 */
export function isSpare(
  node: PlanNode,
  nodes: readonly PlanNode[],
  purpose: Takedown['purpose'],
): boolean {
  const { service } = node;
  if (service === undefined) return true;
  const recent = (each: PlanNode) => (each.isRecent && each.availability(service)) || 'unknown';
  const others = serversOf(nodes, service)
    .filter((other) => other !== node)
    .map((other) => asOther(other, service, isChanging(other) ? 'changing' : recent(other)));
  const pools = node.pools(service);
  return mayRestart({ purpose, own: recent(node), pools, others }).answer === 'yes';
}

/**
 * Why a node would go down in its next or running step. A timeout never chooses downtime, so a slow
 * load balancer keeps a service's only node from applying a change. It may always go back.
 */
export function purposeOf(node: PlanNode): Takedown['purpose'] {
  const goesForward = isUnstarted(node) || node.state === 'applying';
  return goesForward && node.impact?.type === 'slow-balancer' ? 'avoidable-restart' : 'restart';
}

/** Whether a changing node may go out of service again. Nodes that are being watched take turns. */
export function fitsInBatch(
  { batch }: Limits,
  node: PlanNode,
  nodes: readonly PlanNode[],
): boolean {
  const rank = ({ isWatched = false }: PlanNode) => Number(isWatched);
  const changing = nodes.filter(isChanging).sort((one, other) => rank(one) - rank(other));
  return changing.indexOf(node) < batch;
}

/** Whether a node has gone down or disappeared after its switch. */
function hasLapsed(node: PlanNode): boolean {
  return (
    node.state === 'done' &&
    (isIn(node, 'gone') ||
      node.hasFailedCompanion ||
      (isIn(node, 'down', 'rejected') && !node.wasDown))
  );
}

function decideRollback(
  steps: readonly RollbackStep[],
  limits: Limits,
  nodes: readonly PlanNode[],
): UndoDecision {
  for (const step of steps) {
    const action = nextRollback(step, limits, nodes);
    if (action.type !== 'wait') return action;
  }
  const due = steps.flatMap((step) => dueFor(step, nodes));
  const mayChange = ({ service }: PlanNode) =>
    nodes.some((node) => isUnsettled(node.availability(service)));
  return nodes.some(isChanging) || due.some(mayChange) ? wait : { type: 'finish' };
}

function nextRollback(step: RollbackStep, limits: Limits, nodes: readonly PlanNode[]): Action {
  const canaryRoom = Number.POSITIVE_INFINITY;
  const watched = inState(nodes, 'undoing').filter((node) => node.isWatched).length;
  return nextBatch(step, dueFor(step, nodes), { ...limits, canaryRoom, watched }, nodes);
}

function dueFor(step: RollbackStep, nodes: readonly PlanNode[]): PlanNode[] {
  return inState(nodes, statesBefore[step]).filter((node) => !isIn(node, 'gone'));
}

/**
 * Chooses the next batch. Nodes that are not serving go first, because changing them costs no
 * capacity.
 */
function nextBatch(
  step: 'apply' | RollbackStep,
  candidates: readonly PlanNode[],
  { batch, canaryRoom, watched, allowDowntime }: Limits & Record<'canaryRoom' | 'watched', number>,
  nodes: readonly PlanNode[],
): Action {
  const busy = nodes.filter(isChanging).length - watched;
  const down = candidates.filter((node) => isIn(node, 'down'));
  const idle = candidates.filter((node) => isIn(node, 'drained', 'behind', 'empty'));
  // Nodes that are already down can't be made worse, so update them without waiting for the
  // canaries. One that the rollout has brought down doesn't wait for the other nodes' steps either.
  const ahead = step === 'revert' ? inState(nodes, 'reverting').length : busy;
  const starting = down.slice(0, Math.max(0, batch - ahead));
  const room = (limit: number) => Math.max(0, Math.min(limit, canaryRoom) - busy - starting.length);
  starting.push(...idle.slice(0, room(batch)));

  const isOthersTurn =
    starting.length < down.length + idle.length || candidates.some((node) => isIn(node, 'pending'));
  const servers = new Servers(nodes);
  const taking = new Set(starting);
  for (const node of isOthersTurn ? [] : inOrderOf(candidates, 'rejected', 'unrouted', 'serving')) {
    if (room(Math.max(1, batch - servers.outOfService(node.service, taking))) === 0) break;
    const needsWitness = !allowDowntime && !overlaps(node);
    if (needsWitness && servers.verdictOn(node, taking).answer !== 'yes') continue;
    starting.push(node);
    taking.add(node);
  }

  // The availability invariant is only as reliable as the reports behind it, so require recent ones
  // from a node's witnesses. If it has none, require its own, to confirm that it is not serving.
  const outdated = (node: PlanNode) => {
    const witnesses = servers.witnessesOf(node, taking);
    return (witnesses.length > 0 ? witnesses : [node]).filter(({ isRecent }) => !isRecent);
  };
  // Start the nodes that are ready without waiting for the rest. In a cluster of a thousand nodes,
  // the reports would never all be recent at the same time.
  const ready = starting.filter(
    (node) => node.service === undefined || outdated(node).length === 0,
  );
  return ready.length > 0
    ? act(step, ready)
    : act('refresh', [...new Set(starting.flatMap(outdated))]);
}

/** Indexes the nodes of each service, starting with those that have a recent report. */
class Servers {
  readonly #nodes: readonly PlanNode[];
  readonly #known = new Map<string | undefined, ServerLists>();

  constructor(nodes: readonly PlanNode[]) {
    this.#nodes = nodes;
  }

  /** Decides whether the service can do without `node` while the nodes in `taking` change. */
  verdictOn(node: PlanNode, taking: ReadonlySet<PlanNode>): TakedownVerdict {
    const others = { [Symbol.iterator]: () => this.#othersOf(node, taking) };
    const pools = node.pools(node.service);
    return mayRestart({ purpose: purposeOf(node), own: ownOf(node), pools, others });
  }

  witnessesOf(node: PlanNode, taking: ReadonlySet<PlanNode>): PlanNode[] {
    const verdict = this.verdictOn(node, taking);
    if (verdict.answer !== 'yes') return [];
    return verdict.witnesses.flatMap((name) => this.#of(node.service).byName.get(name) ?? []);
  }

  /** Counts the nodes that are unavailable for reasons other than this rollout's steps. */
  outOfService(service: string | undefined, taking: ReadonlySet<PlanNode>): number {
    return this.#of(service).out.filter((node) => !taking.has(node)).length;
  }

  *#othersOf(node: PlanNode, taking: ReadonlySet<PlanNode>): Generator<OtherNode> {
    const { service } = node;
    if (service === undefined) return;
    for (const other of this.#of(service).all) {
      if (other === node) continue;
      const isTaken = taking.has(other) || isChanging(other);
      yield asOther(other, service, isTaken ? 'changing' : other.availability(service));
    }
  }

  #of(service: string | undefined): ServerLists {
    const known = this.#known.get(service);
    if (known !== undefined) return known;
    const all = serversOf(this.#nodes, service);
    const stable = all.filter((node) => !isChanging(node));
    const isServing = (node: PlanNode) => node.availability(service) === 'serving';
    const isWorker = (node: PlanNode) =>
      node.availability(service) === 'unrouted' && node.pools(service)?.length === 0;
    const lists = {
      byName: new Map(all.map((node) => [node.name, node])),
      all: all.toSorted((a, b) => Number(b.isRecent) - Number(a.isRecent)),
      out: stable.filter((node) => !isServing(node) && !isWorker(node) && !node.wasGone),
    };
    this.#known.set(service, lists);
    return lists;
  }
}

interface ServerLists {
  readonly byName: ReadonlyMap<string, PlanNode>;
  readonly all: readonly PlanNode[];
  readonly out: readonly PlanNode[];
}

/** The nodes that run a service. A bystander without a release does not count. */
export function serversOf(nodes: readonly PlanNode[], service: string | undefined): PlanNode[] {
  return nodes.filter((node) => {
    const availability = node.availability(service);
    return availability !== undefined && (availability !== 'empty' || node.state !== undefined);
  });
}

/** Finds a service, or one of its pools, that the remaining changes would leave without a server. */
function unavoidableOutage(nodes: readonly PlanNode[]): Failure | undefined {
  for (const service of new Set(nodes.flatMap((node) => node.service ?? []))) {
    const servers = serversOf(nodes, service);
    const pools = new Set(servers.flatMap((node) => node.pools(service) ?? []));
    for (const pool of [undefined, ...pools]) {
      const members = servers.filter((node) => mayBeInPool({ pools: node.pools(service) }, pool));
      const last = irreplaceableNode(service, members);
      if (last !== undefined) return { code: 'last-serving-node', node: last.name, pool };
    }
  }
  return undefined;
}

/**
 * Finds a target that still has to be changed but cannot be taken out of service, because none of
 * the other `servers` is serving or might start serving.
 */
function irreplaceableNode(service: string, servers: readonly PlanNode[]): PlanNode | undefined {
  const unstarted = servers.filter((node) => node.service === service && isUnstarted(node));
  const due = inOrderOf(unstarted, 'serving', 'rejected', 'unrouted').filter(
    (node) => !mayOverlap(node),
  );
  // Checking one of them is enough, provided that it can be the witness for the rest.
  const next = due.find(({ recordType }) => recordType === undefined) ?? due[0];
  if (next === undefined) return undefined;
  // Unless this node is serving, the others that are due cannot rely on it to get repaired first.
  const blocked = new Set(isIn(next, 'serving') ? [] : due);
  const mayRecover = (node: PlanNode) => !blocked.has(node) && mayBeRepaired(node, service);
  const others = servers
    .filter((node) => node !== next)
    .map((node) =>
      asOther(node, service, mayRecover(node) ? 'changing' : node.availability(service)),
    );
  const { answer } = mayRestart({ purpose: purposeOf(next), own: ownOf(next), others });
  return answer === 'no' ? next : undefined;
}

function mayRestart(takedown: Omit<Takedown, 'allowDowntime'>): TakedownVerdict {
  return mayGoDown({ ...takedown, allowDowntime: false });
}

export function asOther(
  node: PlanNode,
  service: string,
  availability: ObservedAvailability = 'unknown',
): OtherNode {
  return { name: node.name, availability, pools: node.pools(service), recordType: node.recordType };
}

/** Whether a running or future step of this rollout may leave the node serving. */
export function mayBeRepaired(node: PlanNode, service: string): boolean {
  const availability = node.availability(service);
  if (availability === 'gone') return false;
  if (isChanging(node)) return true;
  // A node that is down may still recover once it gets the new version.
  return availability !== 'drained' && isUnstarted(node);
}

/**
 * Decides whether to commit once all targets have been processed. A version is committed only if at
 * least one node is healthy on it.
 */
function conclude(nodes: readonly PlanNode[]): UpdateDecision {
  const holders = inState(nodes, 'done', 'unchanged');
  if (holders.some((node) => isIn(node, 'serving', 'drained', 'behind', 'unrouted')))
    return { type: 'commit' };
  // A file may be pushed before the first release of its service. No node can be healthy in that
  // case, so commit anyway.
  const isUnreleased = nodes.every(
    (node) => node.state === undefined || isIn(node, 'empty', 'gone'),
  );
  if (isUnreleased && holders.some((node) => isIn(node, 'empty'))) return { type: 'commit' };
  const mayRecover = holders.some((node) => isUnsettled(node.availability(node.service)));
  if (mayRecover) return wait;
  return {
    type: 'fail',
    code: 'no-healthy-node',
    node: inState(nodes, 'failed', 'still-down')[0]?.name,
  };
}

function act(type: NodeStep | 'refresh' | 'blame', nodes: readonly PlanNode[]): Action {
  return nodes.length === 0 ? wait : { type, nodes: nodes.map(({ name }) => name) };
}

function inState(nodes: readonly PlanNode[], ...states: readonly NodeState[]): PlanNode[] {
  return nodes.filter(({ state }) => state !== undefined && states.includes(state));
}

/** Returns the nodes that have one of these availabilities, in that order. */
function inOrderOf(
  nodes: readonly PlanNode[],
  ...availabilities: readonly ObservedAvailability[]
): PlanNode[] {
  return availabilities.flatMap((each) => nodes.filter((node) => isIn(node, each)));
}

/** The availability with which a node asks for witnesses, as if it were getting requests. */
export function ownOf(node: PlanNode): ObservedAvailability {
  return isIn(node, 'rejected') ? 'rejected' : 'serving';
}

function isIn(node: PlanNode, ...availabilities: readonly ObservedAvailability[]): boolean {
  const availability = node.availability(node.service);
  return availability !== undefined && availabilities.includes(availability);
}

export function overlaps({ impact }: PlanNode): boolean {
  return impact?.type === 'overlap';
}

/** An obstacle is only a guess until the node has prepared the version. */
function mayOverlap(node: PlanNode): boolean {
  return overlaps(node) || (node.state !== 'waiting' && obstacleOf(node.impact) !== undefined);
}

/** Whether a target has yet to start its change. */
function isUnstarted({ state }: PlanNode): boolean {
  return state === 'queued' || state === 'preparing' || state === 'waiting';
}

/** Whether one of this rollout's steps may have taken the node out of service. */
export function isChanging({ state }: PlanNode): boolean {
  return state === 'applying' || state === 'reverting' || state === 'undoing';
}
