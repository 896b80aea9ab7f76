import type { NodeSummary, ServiceInstance, ServiceSummary } from '@tserf/agent/experimental';
import type { ClusterStatus } from '@tserf/agent/plugin';
import type { Ledger } from './ledger.js';
import { keyOf, type Subject } from './subject.js';

export interface Problem {
  readonly subject: Subject;
  /**
   * When to alert:
   *
   * - `now`: immediately.
   * - `if-it-lasts`: only if it persists, because the machine may just be rebooting.
   * - `with-outage`: only as the possible cause of an outage, because it is within its grace
   *   period.
   */
  readonly urgency: 'now' | 'if-it-lasts' | 'with-outage';
  /** Whether it may be an outage, because no node is known to serve the service. */
  readonly mayBeOutage?: boolean;
  /** Set for an outage that the load balancers don't confirm. */
  readonly isInDoubt?: boolean;
}

/** Why an alert can be closed. */
export type Outcome = 'recovered' | 'maintenance' | 'stopped' | 'removed';

/** A cluster status, interpreted for alerting. */
export interface Assessment {
  readonly problems: readonly Problem[];
  /** The services and instances whose state is unknown, which may hide a problem. */
  readonly unknown: readonly Subject[];
  /** Undefined while the subject still has its problem, or it is too early to tell. */
  outcomeOf(subject: Subject): Outcome | undefined;
}

/** Finds the problems in the status that the node `self` sees. */
export function assess(status: ClusterStatus, self: string, ledger: Ledger): Assessment {
  if (!status.isSettled) return { problems: [], unknown: [], outcomeOf: () => undefined };
  const problems = [
    ...status.services.flatMap(serviceProblems),
    ...status.services.flatMap(serviceWarnings),
    ...status.nodes.flatMap(nodeProblems),
  ];
  const outcomeOf = outcomesIn(status);
  if (!isCutOff(status, self, ledger))
    return { problems, unknown: status.services.flatMap(unknownSubjects), outcomeOf };

  // An isolated node can only vouch for its own isolation and its own services.
  const isLocal = (subject: Subject) =>
    (subject.type === 'service' || subject.type === 'warning') && subject.node === self;
  const isolation: Problem = { subject: { type: 'isolation', node: self }, urgency: 'if-it-lasts' };
  const isExpected = isInMaintenance(status, self);
  return {
    problems: [
      ...(isExpected ? [] : [isolation]),
      ...problems.filter((each) => isLocal(each.subject)),
    ],
    unknown: [],
    outcomeOf: (subject) => (isLocal(subject) ? outcomeOf(subject) : undefined),
  };
}

/** Whether an instance on a live node deserves an alert. */
export function isFailing({ state, isInGrace }: ServiceInstance): boolean {
  return (state === 'down' || state === 'rejected') && !isInGrace;
}

export function isInMaintenance({ nodes }: ClusterStatus, node: string): boolean {
  return nodes.some(({ name, state }) => name === node && state === 'maintenance');
}

/** Whether a service has an outage, or would have one if its load balancers confirmed it. */
function mayHaveOutage({ state, reason }: ServiceSummary): boolean {
  return state === 'outage' || reason !== undefined;
}

function serviceProblems(summary: ServiceSummary): Problem[] {
  const { name: service, isInGrace, nodes } = summary;
  const problems = nodes
    .filter(isFailing)
    .map(({ node }): Problem => ({ subject: { type: 'service', service, node }, urgency: 'now' }));
  // Don't report a drain during the grace period, since a rollout may briefly drain a service's
  // only node. A longer drain counts as an ordinary outage.
  const isBroken = nodes.some((each) => isFailing(each) || each.state === 'offline');
  if (!mayHaveOutage(summary) || (isInGrace && !isBroken)) return problems;
  const urgency = isInGrace ? 'with-outage' : 'now';
  const doubt = summary.state !== 'outage' && { isInDoubt: true };
  return [{ subject: { type: 'outage', service }, urgency, ...doubt }, ...problems];
}

function unknownSubjects(summary: ServiceSummary): Subject[] {
  const { name: service, state, nodes } = summary;
  const instances = nodes
    .filter(({ state }) => state === 'unknown')
    .map(({ node }): Subject => ({ type: 'service', service, node }));
  if (state !== 'unknown' || mayHaveOutage(summary)) return instances;
  return [{ type: 'outage', service }, ...instances];
}

function serviceWarnings({ name: service, state, warnings }: ServiceSummary): Problem[] {
  return warnings.map(({ name }) => ({
    subject: { type: 'service-warning', warning: name, service },
    urgency: 'now',
    mayBeOutage: state === 'unknown',
  }));
}

function nodeProblems({ name: node, state, isOverdue, warnings }: NodeSummary): Problem[] {
  const subject: Subject = { type: 'node', node };
  switch (state) {
    case 'failed':
      return [{ subject, urgency: 'if-it-lasts' }];
    case 'stopped':
      return [{ subject, urgency: isOverdue ? 'now' : 'with-outage' }];
    case 'maintenance':
      return [];
    case 'alive':
    case 'unknown':
      return warnings.map(({ name: warning }) => ({
        subject: { type: 'warning', warning, node },
        urgency: 'now',
      }));
  }
}

/**
 * Whether this node seems to be cut off from the cluster. If several nodes have failed and no live
 * peers remain, the most likely cause is this node's own network.
 */
function isCutOff({ nodes }: ClusterStatus, self: string, ledger: Ledger): boolean {
  const others = nodes.filter(({ name }) => name !== self);
  if (others.some(({ isAlive }) => isAlive)) return false;
  const failed = others.filter(({ state }) => state === 'failed');
  if (ledger.isOpen(keyOf({ type: 'isolation', node: self }))) return failed.length > 0;
  const isReported = (node: string) => ledger.isOpen(keyOf({ type: 'node', node }));
  return failed.filter(({ name }) => !isReported(name)).length > 1;
}

function outcomesIn(status: ClusterStatus): Assessment['outcomeOf'] {
  const nodes = new Map(status.nodes.map((node) => [node.name, node]));
  const services = new Map(status.services.map((service) => [service.name, service]));
  const starting = new Set(
    status.services.flatMap((service) =>
      service.nodes.filter(({ state }) => state === 'starting').map(({ node }) => node),
    ),
  );
  return (subject) => {
    if (subject.type === 'outage') return outageOutcome(services.get(subject.service));
    if (subject.type === 'service-warning')
      return serviceWarningOutcome(services.get(subject.service), subject.warning);
    if (subject.type === 'service') {
      const instance = services
        .get(subject.service)
        ?.nodes.find(({ node }) => node === subject.node);
      return instanceOutcomes[instance?.state ?? 'empty'];
    }
    const node = nodes.get(subject.node);
    if (node === undefined) return 'removed';
    // A node counts as back only once its services have started. Before that, its checks haven't
    // re-raised their warnings either.
    const isBack = node.state === 'alive' && !starting.has(node.name);
    if (subject.type === 'warning')
      return isBack && !node.warnings.some(({ name }) => name === subject.warning)
        ? 'recovered'
        : undefined;
    if (node.state === 'maintenance') return 'maintenance';
    return isBack ? 'recovered' : undefined;
  };
}

function outageOutcome(service: ServiceSummary | undefined): Outcome | undefined {
  if (service === undefined) return 'removed';
  return isAllInMaintenance(service) ? 'maintenance' : outageOutcomes[service.state];
}

/** Nobody needs an alert about such a service, even if its state is unknown. */
function isAllInMaintenance({ nodes }: ServiceSummary): boolean {
  return nodes.every(({ state }) => state === 'maintenance');
}

function serviceWarningOutcome(
  service: ServiceSummary | undefined,
  warning: string,
): Outcome | undefined {
  if (service === undefined) return 'removed';
  if (warning === 'health' && isAllInMaintenance(service)) return 'maintenance';
  // An outage hides a warning without resolving it, as when the last balancer dies too.
  if (service.state === 'outage' || service.state === 'unknown') return undefined;
  // The warning may return with a node that is restarting.
  if (service.nodes.some(({ isInGrace }) => isInGrace)) return undefined;
  return service.warnings.some(({ name }) => name === warning) ? undefined : 'recovered';
}

const outageOutcomes: Record<ServiceSummary['state'], Outcome | undefined> = {
  outage: undefined,
  unknown: undefined,
  starting: undefined,
  unchecked: 'recovered',
  degraded: 'recovered',
  ok: 'recovered',
  maintenance: 'maintenance',
  stopped: 'stopped',
  undeployed: 'removed',
};

const instanceOutcomes: Record<ServiceSummary['nodes'][number]['state'], Outcome | undefined> = {
  down: undefined,
  rejected: undefined,
  offline: undefined,
  unknown: undefined,
  starting: undefined,
  unchecked: 'recovered',
  serving: 'recovered',
  drained: 'recovered',
  maintenance: 'maintenance',
  stopping: undefined,
  stopped: 'stopped',
  empty: 'removed',
};
