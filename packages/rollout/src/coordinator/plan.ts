// The decisions of a coordinator, as pure functions. See docs/internals/protocol/rollouts.md, "Availability" and "Order of the steps".

import type { ServiceAvailability } from '@tserf/agent/plugin';
import type { StepName } from '../protocol/messages.js';
import type { NodeState } from '../protocol/progress.js';

/** `unknown`: the node has not answered its last renewal. `gone`: it has died, left, or been silent for too long. */
export type Availability = ServiceAvailability | 'unknown' | 'gone';

export interface PlanNode {
  readonly name: string;
  /** Undefined for a bystander, which runs one of the services but is not a target. */
  readonly state: NodeState | undefined;
  /** The service that a change interrupts on this target. */
  readonly service: string | undefined;
  /** It started before the version was proven. */
  readonly isCanary: boolean;
  /** A canary that has been checked once more. */
  readonly isConfirmed: boolean;
  /** It was already gone when the rollout began, so the batch size does not include it. */
  readonly wasGone: boolean;
  /** Its last report is new enough to rely on for starting a step. */
  readonly isRecent: boolean;
  /** Undefined if it does not run the service. Without a service, a reachable target counts as `serving`. */
  availability(service: string | undefined): Availability | undefined;
}

export interface Limits {
  readonly canary: number;
  /** How many nodes may be out of service at the same time. */
  readonly batch: number;
  readonly maxFailures: number;
  readonly allowDowntime: boolean;
  /** Whether to hold after the canaries. */
  readonly pauses: boolean;
}

/** The steps that each target takes for itself. */
export type NodeStep = Exclude<StepName, 'migrate'>;

/** Start a step on these nodes, ask them for a new report, or wait for something to change. */
export type Action =
  | { readonly type: NodeStep | 'refresh'; readonly nodes: readonly string[] }
  | { readonly type: 'wait' };

export type FailureCode = 'node-failed' | 'last-serving-node' | 'no-healthy-node';

export type UpdateDecision =
  | Action
  | { readonly type: 'pause' }
  | { readonly type: 'commit' }
  | { readonly type: 'fail'; readonly code: FailureCode; readonly node?: string | undefined };

type UndoDecision = Action | { readonly type: 'finish' };

/** How many nodes fetch the content at the same time. */
const preparingLimit = 50;

const wait = { type: 'wait' } as const;

/** Decides what an update does next. `nodes` are in the order in which equal candidates change. */
export function decideUpdate(limits: Limits, nodes: readonly PlanNode[]): UpdateDecision {
  const failed = inState(nodes, 'failed');
  const fatal = failed.length > limits.maxFailures ? failed[0] : failed.find((n) => n.isCanary);
  if (fatal !== undefined) return { type: 'fail', code: 'node-failed', node: fatal.name };
  const last = limits.allowDowntime ? undefined : irreplaceableNode(nodes);
  if (last !== undefined) return { type: 'fail', code: 'last-serving-node', node: last.name };

  // No node changes before all have accepted the content. One that is busy with an earlier change, or silent, does not hold up the others.
  const queued = inState(nodes, 'queued');
  const preparing = inState(nodes, 'preparing').filter(
    (node) => !isIn(node, 'changing', 'unknown'),
  );
  if (queued.length + preparing.length > 0)
    return act('prepare', queued.slice(0, Math.max(0, preparingLimit - preparing.length)));

  // A canary that dies during a pause is replaced only after `promote`.
  const proven = limits.pauses ? updatedNodes(nodes) : provenNodes(nodes);
  const remaining = inState(nodes, 'preparing', 'waiting');
  const isBusy = nodes.some(isChanging);
  const missingCanaries = limits.canary - proven.length;
  const canaries = proven.filter((node) => node.isCanary);
  const unconfirmed = canaries.filter((node) => !node.isConfirmed && !isIn(node, 'gone'));
  const sick = unconfirmed.filter((node) => node.state === 'done' && isIn(node, 'down'));
  if (sick.length > 0) return act('check', sick);
  if (missingCanaries <= 0 || (remaining.length === 0 && !isBusy)) {
    if (limits.pauses && canaries.length > 0) return isBusy ? wait : { type: 'pause' };
    if (unconfirmed.length > 0 && remaining.length > 0)
      return act('check', inState(unconfirmed, 'done'));
  }
  if (remaining.length === 0) return isBusy ? wait : conclude(nodes);
  const canaryRoom = missingCanaries > 0 ? missingCanaries : Number.POSITIVE_INFINITY;
  return nextBatch('apply', inState(nodes, 'waiting'), { ...limits, canaryRoom }, nodes);
}

/** The nodes that show that the version works. A canary that has died before its second check does not. */
export function provenNodes(nodes: readonly PlanNode[]): PlanNode[] {
  const isLost = (node: PlanNode) => node.isCanary && !node.isConfirmed && isIn(node, 'gone');
  return updatedNodes(nodes).filter((node) => !isLost(node));
}

/** The nodes that have passed their health check on the version. A file on a node whose app has no release was not checked. */
function updatedNodes(nodes: readonly PlanNode[]): PlanNode[] {
  return inState(nodes, 'done', 'checking').filter((node) => !isIn(node, 'empty'));
}

/** Decides what a failed restart does next. There is nothing to undo, so it only waits for the steps that are running. */
export function decideStop(nodes: readonly PlanNode[]): UndoDecision {
  return nodes.some(isChanging) ? wait : { type: 'finish' };
}

/** Decides what undoing a failed rollout does next. A changed node that is the last one serving stays as it is. */
export function decideUndo(limits: Limits, nodes: readonly PlanNode[]): UndoDecision {
  const changed = inState(nodes, 'done').filter((node) => !isIn(node, 'gone'));
  const canaryRoom = Number.POSITIVE_INFINITY;
  const action = nextBatch('undo', changed, { ...limits, canaryRoom }, nodes);
  if (action.type !== 'wait' || nodes.some(isChanging)) return action;
  const mayChange = changed.some(({ service }) =>
    nodes.some((node) => isUnsettled(node.availability(service))),
  );
  return mayChange ? wait : { type: 'finish' };
}

/** The node that runs a migration: the first of those that are the healthiest. */
export function chooseMigrator<Node extends PlanNode>(
  candidates: readonly Node[],
): Node | undefined {
  const first = (availability: Availability) => candidates.find((node) => isIn(node, availability));
  return (
    first('serving') ??
    first('drained') ??
    candidates.find((node) => !isIn(node, 'unknown', 'gone'))
  );
}

/** The node that keeps serving while `node` changes. Recent reports are preferred. */
export function witnessFor<Node extends PlanNode>(
  node: Node,
  nodes: readonly Node[],
): Node | undefined {
  const witness = new Servers(nodes).witness(node.service, new Set([node]));
  return nodes.find((each) => each === witness);
}

/** Whether the service can still do without a node that was chosen earlier, but has not begun its step. */
export function isSpare(node: PlanNode, nodes: readonly PlanNode[]): boolean {
  if (node.service === undefined || serversOf(nodes, node.service).length < 2) return true;
  if (node.isRecent && isIn(node, 'down', 'drained', 'empty')) return true;
  return witnessFor(node, nodes)?.isRecent ?? false;
}

/** Chooses the nodes that change now. Those that serve nothing go first, because changing them costs no capacity. */
function nextBatch(
  step: 'apply' | 'undo',
  candidates: readonly PlanNode[],
  { batch, canaryRoom, allowDowntime }: Limits & { readonly canaryRoom: number },
  nodes: readonly PlanNode[],
): Action {
  const busy = nodes.filter(isChanging).length;
  const down = candidates.filter((node) => isIn(node, 'down'));
  const idle = candidates.filter((node) => isIn(node, 'drained', 'empty'));
  // A node that is down has nothing to lose, so it does not wait for a canary.
  const starting = down.slice(0, Math.max(0, batch - busy));
  const room = (limit: number) => Math.max(0, Math.min(limit, canaryRoom) - busy - starting.length);
  starting.push(...idle.slice(0, room(batch)));

  const isOthersTurn =
    starting.length < down.length + idle.length || candidates.some((node) => isIn(node, 'pending'));
  const servers = new Servers(nodes);
  const taking = new Set(starting);
  for (const node of isOthersTurn ? [] : candidates.filter((each) => isIn(each, 'serving'))) {
    if (room(Math.max(1, batch - servers.outOfService(node.service, taking))) === 0) break;
    if (!allowDowntime && servers.isLast(node, taking)) continue;
    starting.push(node);
    taking.add(node);
  }

  // The invariant rests on one report for each service: that of a node that goes on serving, or else those of the nodes that seem not to.
  const services = new Set(starting.map(({ service }) => service));
  const witnesses = new Map([...services].map((each) => [each, servers.witness(each, taking)]));
  const reliedOn = (node: PlanNode) => witnesses.get(node.service) ?? node;
  // Those that are ready do not wait for the others, because a thousand reports are never all recent at once.
  const ready = starting.filter((node) => node.service === undefined || reliedOn(node).isRecent);
  return ready.length > 0 ? act(step, ready) : act('refresh', [...new Set(starting.map(reliedOn))]);
}

/** The nodes of each service, by what they do for it. */
class Servers {
  readonly #nodes: readonly PlanNode[];
  readonly #known = new Map<string | undefined, ServerLists>();

  constructor(nodes: readonly PlanNode[]) {
    this.#nodes = nodes;
  }

  /** A node that keeps serving while `taking` change. Recent reports are preferred. */
  witness(service: string | undefined, taking: ReadonlySet<PlanNode>): PlanNode | undefined {
    return this.#of(service).serving.find((node) => !taking.has(node));
  }

  isLast(node: PlanNode, taking: ReadonlySet<PlanNode>): boolean {
    const { all, serving } = this.#of(node.service);
    if (node.service === undefined || all.length < 2) return false;
    return !serving.some((other) => other !== node && !taking.has(other));
  }

  /** How many nodes are out for other reasons than the steps of this rollout. */
  outOfService(service: string | undefined, taking: ReadonlySet<PlanNode>): number {
    return this.#of(service).out.filter((node) => !taking.has(node)).length;
  }

  #of(service: string | undefined): ServerLists {
    const known = this.#known.get(service);
    if (known !== undefined) return known;
    const all = serversOf(this.#nodes, service);
    const resting = all.filter((node) => !isChanging(node));
    const isServing = (node: PlanNode) => node.availability(service) === 'serving';
    const lists = {
      all,
      serving: resting.filter(isServing).sort((a, b) => Number(b.isRecent) - Number(a.isRecent)),
      out: resting.filter((node) => !isServing(node) && !node.wasGone),
    };
    this.#known.set(service, lists);
    return lists;
  }
}

type ServerLists = Readonly<Record<'all' | 'serving' | 'out', readonly PlanNode[]>>;

/** The nodes that run a service. A bystander without a release does not count. */
function serversOf(nodes: readonly PlanNode[], service: string | undefined): PlanNode[] {
  return nodes.filter((node) => {
    const availability = node.availability(service);
    return availability !== undefined && (availability !== 'empty' || node.state !== undefined);
  });
}

/** A target that still has to change, and that is the only node of its service that serves or might start to. */
function irreplaceableNode(nodes: readonly PlanNode[]): PlanNode | undefined {
  for (const service of new Set(nodes.flatMap((node) => node.service ?? []))) {
    const servers = serversOf(nodes, service);
    const [only, second] = servers.filter((node) => mayServe(node, service));
    if (servers.length < 2 || only === undefined || second !== undefined) continue;
    if (isUnstarted(only) && only.service === service && isIn(only, 'serving')) return only;
  }
  return undefined;
}

function mayServe(node: PlanNode, service: string): boolean {
  const availability = node.availability(service);
  if (availability === 'gone') return false;
  if (availability === 'serving' || isUnsettled(availability) || isChanging(node)) return true;
  // The new version may fix it. A canary that has gone down is checked first, because that condemns the version.
  const isUnchecked = node.state === 'done' && node.isCanary && !node.isConfirmed;
  if (isUnchecked) return availability === 'down';
  return availability !== 'drained' && isUnstarted(node);
}

/** A version is committed only if some node is healthy on it. */
function conclude(nodes: readonly PlanNode[]): UpdateDecision {
  const holders = inState(nodes, 'done', 'unchanged');
  if (holders.some((node) => isIn(node, 'serving', 'drained'))) return { type: 'commit' };
  // A file may be pushed before the first release of its service.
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

function act(type: NodeStep | 'refresh', nodes: readonly PlanNode[]): Action {
  return nodes.length === 0 ? wait : { type, nodes: nodes.map(({ name }) => name) };
}

function inState(nodes: readonly PlanNode[], ...states: readonly NodeState[]): PlanNode[] {
  return nodes.filter(({ state }) => state !== undefined && states.includes(state));
}

function isIn(node: PlanNode, ...availabilities: readonly Availability[]): boolean {
  const availability = node.availability(node.service);
  return availability !== undefined && availabilities.includes(availability);
}

function isUnsettled(availability: Availability | undefined): boolean {
  return availability === 'pending' || availability === 'changing' || availability === 'unknown';
}

/** Whether a target has yet to start its change. */
function isUnstarted({ state }: PlanNode): boolean {
  return state === 'queued' || state === 'preparing' || state === 'waiting';
}

/** Whether a step of this rollout may have the node out of service. */
function isChanging({ state }: PlanNode): boolean {
  return state === 'applying' || state === 'checking' || state === 'undoing';
}
