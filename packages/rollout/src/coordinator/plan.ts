// The coordinator's decision logic, as pure functions. See docs/internals/protocol/rollouts.md,
// "Availability" and "Order of the steps".

import {
  isUnsettled,
  mayGoDown,
  type ObservedAvailability,
  type OtherNode,
  type Takedown,
  type TakedownVerdict,
} from '@tserf/agent/plugin';
import type { StepName } from '../protocol/messages.js';
import type { NodeState } from '../protocol/progress.js';
import { batchSize, failureLimit, type Plan } from '../protocol/spec.js';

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

export type FailureCode = 'node-failed' | 'rejected' | 'last-serving-node' | 'no-healthy-node';

export type UpdateDecision =
  | Action
  | { readonly type: 'pause' }
  | { readonly type: 'commit' }
  | { readonly type: 'fail'; readonly code: FailureCode; readonly node?: string | undefined };

type UndoDecision = Action | { readonly type: 'finish' };

/** Maximum number of nodes that fetch the content concurrently. */
const preparingLimit = 50;

const wait = { type: 'wait' } as const;

/** Resolves a spec's plan for the number of targets that can be reached. */
export function limitsOf(plan: Plan, targetCount: number, { isPromoted = false }): Limits {
  return {
    canary: plan.canary,
    batch: batchSize(plan, targetCount),
    maxFailures: failureLimit(plan),
    allowDowntime: plan.allowDowntime ?? false,
    allowRejections: plan.allowRejections,
    pauses: plan.pauseMs !== undefined && !isPromoted,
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
  const fatal = failed.length > limits.maxFailures ? failed[0] : failed.find((n) => n.isCanary);
  if (fatal !== undefined) return { type: 'fail', code: 'node-failed', node: fatal.name };
  const refusing = limits.allowRejections ? [] : nodes.filter((node) => node.isRefusing);
  if (failed.length + refusing.length > limits.maxFailures)
    return { type: 'fail', code: 'rejected', node: refusing[0]?.name };
  const revert = nextRollback('revert', limits, nodes);
  if (revert.type !== 'wait') return revert;
  const last = irreplaceableNode(limits, nodes);
  if (last !== undefined) return { type: 'fail', code: 'last-serving-node', node: last.name };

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
  const missingCanaries = limits.canary - proven.length;
  const hasCanaries = missingCanaries <= 0 || remaining.length === 0;
  if (limits.pauses && hasCanaries && proven.some((node) => node.isCanary))
    return isBusy ? wait : { type: 'pause' };
  if (remaining.length === 0) return isBusy ? wait : conclude(nodes);
  const canaryRoom = missingCanaries > 0 ? missingCanaries : Number.POSITIVE_INFINITY;
  return nextBatch('apply', inState(nodes, 'waiting'), { ...limits, canaryRoom }, nodes);
}

/**
 * Returns the nodes that have shown that the new version works. Nodes whose app has no release yet
 * are excluded, because a file pushed to them is never health-checked.
 */
export function provenNodes(nodes: readonly PlanNode[]): PlanNode[] {
  return inState(nodes, 'done').filter((node) => !isIn(node, 'empty', 'down', 'rejected'));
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

/** Returns a node that keeps serving while `node` changes, preferring one with a recent report. */
export function witnessFor<Node extends PlanNode>(
  node: Node,
  nodes: readonly Node[],
): Node | undefined {
  const witness = new Servers(nodes).witness(node.service, new Set([node]));
  return nodes.find((each) => each === witness);
}

/**
 * Whether the service can still do without a node that was chosen for a step but has not started it
 * yet.
 */
export function isSpare(node: PlanNode, nodes: readonly PlanNode[]): boolean {
  const { service } = node;
  if (service === undefined) return true;
  const recent = (each: PlanNode) => (each.isRecent && each.availability(service)) || 'unknown';
  const others = serversOf(nodes, service)
    .filter((other) => other !== node)
    .map((other) => asOther(other, isChanging(other) ? 'changing' : recent(other)));
  return mayRestart({ own: recent(node), others, allowDowntime: false }).answer === 'yes';
}

/** Whether a node has gone down or disappeared after its switch. */
function hasLapsed(node: PlanNode): boolean {
  return (
    node.state === 'done' &&
    (isIn(node, 'gone') || (isIn(node, 'down', 'rejected') && !node.wasDown))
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
  return nextBatch(step, dueFor(step, nodes), { ...limits, canaryRoom }, nodes);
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
  { batch, canaryRoom, allowDowntime }: Limits & { readonly canaryRoom: number },
  nodes: readonly PlanNode[],
): Action {
  const busy = nodes.filter(isChanging).length;
  const down = candidates.filter((node) => isIn(node, 'down'));
  const idle = candidates.filter((node) => isIn(node, 'drained', 'behind', 'empty'));
  // Nodes that are already down can't be made worse, so update them without waiting for the
  // canaries.
  const starting = down.slice(0, Math.max(0, batch - busy));
  const room = (limit: number) => Math.max(0, Math.min(limit, canaryRoom) - busy - starting.length);
  starting.push(...idle.slice(0, room(batch)));

  const isOthersTurn =
    starting.length < down.length + idle.length || candidates.some((node) => isIn(node, 'pending'));
  const servers = new Servers(nodes);
  const taking = new Set(starting);
  for (const node of isOthersTurn ? [] : inOrderOf(candidates, 'rejected', 'unrouted', 'serving')) {
    if (room(Math.max(1, batch - servers.outOfService(node.service, taking))) === 0) break;
    const others = servers.others(node.service, taking, node);
    if (mayRestart({ own: ownOf(node), others, allowDowntime }).answer !== 'yes') continue;
    starting.push(node);
    taking.add(node);
  }

  // The availability invariant is only as reliable as the reports behind it. For each service,
  // require a recent report from a node that keeps serving. If there is no such node, require one
  // from each node that is about to change, to confirm that it is not serving.
  const services = new Set(starting.map(({ service }) => service));
  const witnesses = new Map([...services].map((each) => [each, servers.witness(each, taking)]));
  const reliedOn = (node: PlanNode) => witnesses.get(node.service) ?? node;
  // Start the nodes that are ready without waiting for the rest. In a cluster of a thousand nodes,
  // the reports would never all be recent at the same time.
  const ready = starting.filter((node) => node.service === undefined || reliedOn(node).isRecent);
  return ready.length > 0 ? act(step, ready) : act('refresh', [...new Set(starting.map(reliedOn))]);
}

/** Indexes the nodes of each service, starting with those that have a recent report. */
class Servers {
  readonly #nodes: readonly PlanNode[];
  readonly #known = new Map<string | undefined, ServerLists>();

  constructor(nodes: readonly PlanNode[]) {
    this.#nodes = nodes;
  }

  /**
   * Returns a node that keeps serving while the nodes in `taking` change, preferring one with a
   * recent report.
   */
  witness(service: string | undefined, taking: ReadonlySet<PlanNode>): PlanNode | undefined {
    const others = this.others(service, taking);
    const isRejected = [...taking].some((node) => node.availability(service) === 'rejected');
    const own = isRejected ? 'rejected' : 'serving';
    const verdict = mayRestart({ own, others, allowDowntime: false });
    if (verdict.answer !== 'yes') return undefined;
    return this.#of(service).all.find(({ name }) => name === verdict.witness);
  }

  /** Yields a service's nodes as they will be while those in `taking` change. */
  *others(
    service: string | undefined,
    taking: ReadonlySet<PlanNode>,
    except?: PlanNode,
  ): Generator<OtherNode> {
    if (service === undefined) return;
    for (const node of this.#of(service).all) {
      if (node === except) continue;
      const isTaken = taking.has(node) || isChanging(node);
      yield asOther(node, isTaken ? 'changing' : node.availability(service));
    }
  }

  /** Counts the nodes that are unavailable for reasons other than this rollout's steps. */
  outOfService(service: string | undefined, taking: ReadonlySet<PlanNode>): number {
    return this.#of(service).out.filter((node) => !taking.has(node)).length;
  }

  #of(service: string | undefined): ServerLists {
    const known = this.#known.get(service);
    if (known !== undefined) return known;
    const all = serversOf(this.#nodes, service);
    const stable = all.filter((node) => !isChanging(node));
    const isServing = (node: PlanNode) => node.availability(service) === 'serving';
    const lists = {
      all: all.toSorted((a, b) => Number(b.isRecent) - Number(a.isRecent)),
      out: stable.filter((node) => !isServing(node) && !node.wasGone),
    };
    this.#known.set(service, lists);
    return lists;
  }
}

type ServerLists = Readonly<Record<'all' | 'out', readonly PlanNode[]>>;

/** The nodes that run a service. A bystander without a release does not count. */
export function serversOf(nodes: readonly PlanNode[], service: string | undefined): PlanNode[] {
  return nodes.filter((node) => {
    const availability = node.availability(service);
    return availability !== undefined && (availability !== 'empty' || node.state !== undefined);
  });
}

/**
 * Finds a target that still has to be changed but cannot be taken out of service, because no other
 * node of its service is serving or might start serving.
 */
function irreplaceableNode(
  { allowDowntime }: Limits,
  nodes: readonly PlanNode[],
): PlanNode | undefined {
  for (const service of new Set(nodes.flatMap((node) => node.service ?? []))) {
    const unstarted = nodes.filter((node) => node.service === service && isUnstarted(node));
    const due = inOrderOf(unstarted, 'serving', 'rejected', 'unrouted');
    // Checking one of them is enough, provided that it can be the witness for the rest.
    const next = due.find(({ recordType }) => recordType === undefined) ?? due[0];
    if (next === undefined) continue;
    // Unless this node is serving, the others that are due cannot rely on it to get repaired first.
    const blocked = new Set(isIn(next, 'serving') ? [] : due);
    const mayRecover = (node: PlanNode) => !blocked.has(node) && mayBeRepaired(node, service);
    const others = serversOf(nodes, service)
      .filter((node) => node !== next)
      .map((node) => asOther(node, mayRecover(node) ? 'changing' : node.availability(service)));
    if (mayRestart({ own: ownOf(next), others, allowDowntime }).answer === 'no') return next;
  }
  return undefined;
}

function mayRestart(takedown: Omit<Takedown, 'purpose'>): TakedownVerdict {
  return mayGoDown({ ...takedown, purpose: 'restart' });
}

function asOther(
  { name, recordType }: PlanNode,
  availability: ObservedAvailability = 'unknown',
): OtherNode {
  return { name, availability, recordType };
}

/** Whether a running or future step of this rollout may leave the node serving. */
function mayBeRepaired(node: PlanNode, service: string): boolean {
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

function ownOf(node: PlanNode): ObservedAvailability {
  return node.availability(node.service) ?? 'unknown';
}

function isIn(node: PlanNode, ...availabilities: readonly ObservedAvailability[]): boolean {
  const availability = node.availability(node.service);
  return availability !== undefined && availabilities.includes(availability);
}

/** Whether a target has yet to start its change. */
function isUnstarted({ state }: PlanNode): boolean {
  return state === 'queued' || state === 'preparing' || state === 'waiting';
}

/** Whether one of this rollout's steps may have taken the node out of service. */
function isChanging({ state }: PlanNode): boolean {
  return state === 'applying' || state === 'reverting' || state === 'undoing';
}
