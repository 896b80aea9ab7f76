import { isFaulty, type ObservedAvailability, type ServiceReport } from '@tserf/agent/experimental';
import { foreseeDowntime } from '../coordinator/downtime.js';
import {
  countMissingCanaries,
  decideUpdate,
  type Limits,
  type PlanNode,
} from '../coordinator/plan.js';
import type { NodeState } from '../protocol/progress.js';

/** A participant's state at the time of a dry run. */
export interface PredictedNode
  extends Pick<PlanNode, 'name' | 'state' | 'service' | 'recordType' | 'isRefusing' | 'impact'> {
  /** Keyed by service. Undefined for a node that is down or unresponsive. */
  readonly reports: ReadonlyMap<string, ServiceReport> | undefined;
}

export interface Prediction {
  readonly batches: readonly { readonly nodes: readonly string[]; readonly isCanary: boolean }[];
  /** The number of targets that would change after the last listed batch. */
  readonly laterCount: number;
  readonly lastServingNode: string | undefined;
  readonly slowBalancer: string | undefined;
  readonly downtime: string | undefined;
  readonly hasTooManyFailures: boolean;
}

/**
 * Runs the coordinator's real decision logic on a model in which every step succeeds instantly.
 * Targets that would change start out as `waiting`.
 */
export function predictBatches(
  limits: Limits,
  found: readonly PredictedNode[],
  batchesLimit: number,
): Prediction {
  const nodes = found.map((node) => new IdealNode(node));
  const batches: Prediction['batches'][number][] = [];
  let downtime: string | undefined;
  let decision = decideUpdate(limits, nodes);
  while (decision.type === 'apply' && batches.length < batchesLimit) {
    const names = new Set(decision.nodes);
    batches.push({ nodes: decision.nodes, isCanary: countMissingCanaries(limits, nodes) > 0 });
    const batch = nodes.filter(({ name }) => names.has(name));
    for (const node of batch) node.state = 'applying';
    downtime ??= foreseeDowntime(limits, batch, nodes);
    for (const node of batch) node.state = 'done';
    decision = decideUpdate(limits, nodes);
  }
  const failure = decision.type === 'fail' ? decision : undefined;
  const lastServingNode = failure?.code === 'last-serving-node' ? failure.node : undefined;
  const impact = nodes.find(({ name }) => name === lastServingNode)?.impact;
  return {
    batches,
    downtime,
    laterCount: nodes.filter(({ state }) => state === 'waiting').length,
    lastServingNode,
    slowBalancer: impact?.type === 'slow-balancer' ? impact.obstacle : undefined,
    hasTooManyFailures: failure?.code === 'node-failed' || failure?.code === 'rejected',
  };
}

/** A node on which every step succeeds. */
export class IdealNode implements PlanNode {
  readonly name: string;
  readonly service: string | undefined;
  readonly wasGone: boolean;
  readonly isRefusing: boolean;
  readonly recordType: PlanNode['recordType'];
  readonly impact: PlanNode['impact'];
  readonly isCanary = false;
  readonly wasDown = false;
  readonly isRecent = true;
  state: NodeState | undefined;
  readonly #reports: PredictedNode['reports'];

  constructor({ name, state, service, recordType, isRefusing, impact, reports }: PredictedNode) {
    this.name = name;
    this.state = state;
    this.service = service;
    this.wasGone = reports === undefined;
    this.recordType = recordType;
    this.isRefusing = isRefusing;
    this.impact = impact;
    this.#reports = reports;
  }

  availability(service: string | undefined): ObservedAvailability | undefined {
    const isOwn = this.state !== undefined && service === this.service;
    if (this.#reports === undefined)
      return isOwn || (this.state === undefined && service !== undefined) ? 'gone' : undefined;
    const reported = service === undefined ? undefined : this.#reports.get(service)?.availability;
    if (reported === 'drained' || reported === 'unrouted') return reported;
    if (isFaulty(reported) || reported === 'behind' || reported === 'empty')
      return this.state === 'done' ? 'serving' : reported;
    // The rollout would wait for a pending check or a running change to finish.
    return reported !== undefined || isOwn ? 'serving' : undefined;
  }

  pools(service: string | undefined): readonly string[] | undefined {
    return service === undefined ? undefined : this.#reports?.get(service)?.pools;
  }
}
