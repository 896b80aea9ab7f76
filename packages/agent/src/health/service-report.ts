import type { ObservedRouting } from './pools/routing.js';
import type {
  Doubt,
  InterimHealth,
  PublishedCondition,
  ServiceAvailability,
  ServiceCondition,
  ServiceHealth,
} from './vocabulary.js';

type Standing = { readonly behindOn: readonly string[] } | 'unconfirmed';

export interface Downtime {
  readonly forMs: number;
  readonly reason: string;
}

/** Who has stopped a service on purpose, and when, in milliseconds since the epoch. */
export interface ServiceStop {
  readonly by: string;
  readonly atMs: number;
}

/** Maximum length of `ServiceStop.by`. */
export const stopperLimit = 100;

/** What a plugin knows about a service that it manages. See `Services.declare`. */
export interface ServiceDeclaration {
  readonly name: string;
  /**
   * The service that this one is a background process of, such as `shop` for `shop.worker`. The name
   * doesn't tell, because `shop.example.com` may be a service in its own right.
   *
   * @experimental
   */
  readonly owner?: string | undefined;
  readonly condition: ServiceCondition;
  /** Whether to list the service in this node's `drain` tag. */
  readonly isDrained: boolean;
  /**
   * The TCP port on which the service takes requests, for this node's `ports` tag. Other members
   * see it no later than the end of a drain that is declared with it. See `publishedPorts`.
   */
  readonly port?: number | undefined;
  /**
   * The HTTP path on `port` that load balancers should probe, such as `/up`. Every member can read
   * it, so one with a query is not published. Neither is one of more than 100 characters.
   *
   * @experimental
   */
  readonly healthPath?: string | undefined;
  /**
   * Set if this node lacks part of the service's desired state (`behindOn` names those resources), or
   * has only just come back and cannot tell yet (`unconfirmed`). It explains `isDrained` to rollouts
   * and to the status.
   */
  readonly standing?: Standing | undefined;
  /**
   * How long a failed change kept the service down, while its checks didn't count. It is read only
   * from the declaration that ends `changing`. It lowers the uptime, and raises no alert.
   */
  readonly downtime?: Downtime | undefined;
  /**
   * Whether an `empty` service is still meant to run in the cluster. Otherwise, when its last live
   * node becomes empty, it counts as removed from the absent nodes as well.
   */
  readonly isExpected?: boolean | undefined;
  /** Whether the service has nothing to serve yet, and is being installed. The status says so. */
  readonly isBuilding?: boolean | undefined;
  /**
   * Whether a `changing` service was stopped until this change, so that its drain is no outage.
   *
   * @experimental
   */
  readonly isStarting?: boolean | undefined;
  /**
   * Set if the service is `empty` because an operator has stopped it.
   *
   * @experimental
   */
  readonly stop?: ServiceStop | undefined;
  /**
   * Set with `stop` until the service's processes have ended.
   *
   * @experimental
   */
  readonly isStopping?: boolean | undefined;
  /**
   * The time up to which starts have ended all stops for this node, in milliseconds since the epoch.
   * While another node declares a later `stop`, this one counts as having missed it.
   *
   * @experimental
   */
  readonly startedMs?: number | undefined;
  /**
   * The version that this node runs, shown by `tserf status` and the dashboard. Truncated to 100
   * characters.
   */
  readonly version?: string | undefined;
}

/** One of this node's services, as published to other members. */
export interface LocalService {
  readonly name: string;
  readonly owner?: string | undefined;
  readonly condition: PublishedCondition;
  readonly isBuilding?: boolean | undefined;
  readonly isBehind?: boolean | undefined;
  readonly stop?: ServiceStop | undefined;
  readonly isStopping?: boolean | undefined;
  readonly startedMs?: number | undefined;
  /** Why the node can't tell whether the service works, if it can't. */
  readonly doubt?: Doubt | undefined;
  /** Set only if the `down` tag has no room for the name. */
  readonly isDown?: boolean | undefined;
  /** Set while the checks contradict the `down` tag, because of a change. */
  readonly interim?: InterimHealth | undefined;
  readonly healthPath?: string | undefined;
  readonly version?: string | undefined;
}

/** See `ServiceDeclaration.healthPath`. The characters are those of RFC 3986 §3.3. */
export const healthPathPattern = /^\/[\w.~%!$&'()*+,;=:@/-]{0,99}$/;

/** Maximum length of a service's version. */
export const versionLimit = 100;

/** The availability of one service on one node. */
export interface ServiceReport {
  readonly name: string;
  readonly availability: ServiceAvailability;
  /** Whether the node lacks part of the desired state, even if it is serving. */
  readonly isBehind?: boolean | undefined;
  /** If the availability is `behind`, up to three of the resources that keep the node drained. */
  readonly behindOn?: string[] | undefined;
  /** Why it is not serving, or why no load balancer confirms it, in up to 300 characters. */
  readonly reason?: string | undefined;
  /** Set if it should get visitors, but no pool has confirmed that since it last changed. */
  readonly isUnconfirmed?: boolean | undefined;
  /** Set if the last check has failed, but the service doesn't count as down yet. */
  readonly isFailing?: boolean | undefined;
  /**
   * The service's pools, such as `haproxy on lb-1`, except those that have said that they don't select
   * this node. Undefined if the service has none.
   */
  readonly pools?: string[] | undefined;
}

/** Maximum length of `ServiceReport.reason`. */
export const reportReasonLimit = 300;

/** Bounds `ServiceReport.behindOn`. A rollout repairs at most two resources, so three are enough. */
export const behindOnLimits = { count: 3, nameLength: 1_024 };

/** The outcome of the checks that were run on demand. */
export type FreshCheck =
  /** No check was requested, the service has none, or the result was inconclusive. */
  | { readonly status: 'none' }
  | { readonly status: 'running'; readonly consecutiveFailures: number }
  | { readonly status: 'passed' }
  | { readonly status: 'failed'; readonly consecutiveFailures: number; readonly problem: string };

/** Everything that the availability of a service depends on. */
export interface ServiceFacts {
  readonly name: string;
  /** The most severe condition that a plugin declares. */
  readonly condition: ServiceCondition;
  /** The worst state that the scheduled checks of any plugin have found. */
  readonly health: ServiceHealth;
  /** Reason for the most recent failure of a scheduled check. */
  readonly reason: string | undefined;
  /**
   * Who added the service to the announced `down` tag, if it is listed. Checks never override the
   * operator.
   */
  readonly announcedDownBy: 'checks' | 'operator' | undefined;
  readonly isAnnouncedDrained: boolean;
  /** Whether an operator, maintenance or the startup grace period drains the service. */
  readonly isDrainedByAgent: boolean;
  readonly declarations: readonly Pick<ServiceDeclaration, 'isDrained' | 'standing'>[];
  /**
   * Time since the service was last covered by the announced `down` or `drain` tag. Infinity if it
   * never was.
   */
  readonly sinceReturnMs: number;
  readonly fresh: FreshCheck;
  readonly routing?: ObservedRouting | undefined;
  readonly pools?: ServiceReport['pools'];
}

/** How long load balancers may take to learn that a service is back. */
export const propagationMs = 1_500;

/** For this long after a service's return, a rejection may stem from a check that preceded it. */
const recheckMs = 10_000;

/** How long a load balancer may take to use a service again, or its agent to restart. */
const routingWaitMs = 30_000;

/**
 * Determines whether this node is serving a service. See docs/internals/protocol/rollouts.md,
 * "Availability".
 */
export function serviceReport(facts: ServiceFacts): ServiceReport {
  return {
    ...availabilityOf(facts),
    ...(isBehind(facts.declarations) && { isBehind: true }),
    ...(facts.pools && { pools: facts.pools }),
    // A drained node needs no confirmation, even if its pools are silent.
    ...(facts.routing?.lacksConfirmation && !facts.isAnnouncedDrained && { isUnconfirmed: true }),
  };
}

export function isBehind(declarations: ServiceFacts['declarations']): boolean {
  return declarations.some(({ standing }) => typeof standing === 'object');
}

function availabilityOf(facts: ServiceFacts): ServiceReport {
  const { name, condition } = facts;
  const explained = (availability: ServiceAvailability, reason: string): ServiceReport => ({
    name,
    availability,
    reason: reason.slice(0, reportReasonLimit),
  });
  if (condition !== 'ready') return { name, availability: condition };
  const down = downReason(facts);
  if (down !== undefined) return explained('down', down);
  const { fresh } = facts;
  const failing = 'consecutiveFailures' in fresh &&
    fresh.consecutiveFailures > 0 && { isFailing: true };
  if (facts.isAnnouncedDrained) return { name, ...whyDrained(facts), ...failing };
  const pending = pendingReason(facts);
  if (pending !== undefined) return { ...explained('pending', pending), ...failing };
  const { routing } = facts;
  const availability = routing === undefined ? 'serving' : routedAvailability(routing);
  return routing?.reason === undefined
    ? { name, availability }
    : explained(availability, routing.reason);
}

/** Lowers the availability of a service that is serving as far as this node can tell. */
function routedAvailability(routing: ObservedRouting): ServiceAvailability {
  const isWaiting = routing.forMs < routingWaitMs;
  const failing = routing.isUnused ? 'down' : 'rejected';
  switch (routing.state) {
    case 'used':
    case 'unknown':
      return 'serving';
    case 'unreachable':
      return failing;
    case 'rejected':
      return routing.sinceReturnMs < recheckMs ? 'pending' : failing;
    case 'excluded':
      return routing.isUnused ? 'drained' : 'unrouted';
    case 'pending':
    case 'stranded':
      return isWaiting ? 'pending' : 'unrouted';
    case 'restored':
      return isWaiting ? 'pending' : 'serving';
  }
}

/** Unlike other drains, one that is only due to a standing ends when the node has caught up. */
function whyDrained({ isDrainedByAgent, declarations }: ServiceFacts): Omit<ServiceReport, 'name'> {
  const draining = declarations.filter(({ isDrained }) => isDrained);
  if (isDrainedByAgent || draining.length === 0 || draining.some(({ standing }) => !standing))
    return { availability: 'drained' };
  if (!isBehind(draining))
    return { availability: 'pending', reason: 'it is checking whether it has missed a rollout' };
  const behindOn = draining
    .flatMap(({ standing }) => (typeof standing === 'object' ? standing.behindOn : []))
    .slice(0, behindOnLimits.count)
    .map((resource) => resource.slice(0, behindOnLimits.nameLength));
  const reason = `it is behind on ${behindOn.join(' and ')}`.slice(0, reportReasonLimit);
  return { availability: 'behind', behindOn, reason };
}

function downReason(facts: ServiceFacts): string | undefined {
  const { health, fresh, reason = 'it is listed in the down tag' } = facts;
  if (facts.announcedDownBy === 'operator') return 'an operator listed it in the down tag';
  if (health === 'flapping') return `flapping: ${reason}`;
  switch (fresh.status) {
    case 'none':
      return countsAsDown(facts) ? reason : undefined;
    case 'passed':
      return undefined;
    case 'failed':
      return isConfirmed(facts, fresh.consecutiveFailures) ? fresh.problem : undefined;
    case 'running':
      // Count earlier failures here too. Otherwise a service whose check always hangs until its
      // timeout would be reported as pending almost all the time.
      return isConfirmed(facts, fresh.consecutiveFailures) ? 'its check keeps failing' : undefined;
  }
}

function pendingReason(facts: ServiceFacts): string | undefined {
  const { fresh } = facts;
  if (fresh.status === 'running') return 'its check has not finished';
  if (fresh.status === 'failed') return `its check failed once: ${fresh.problem}`;
  if (countsAsDown(facts)) return 'it is recovering';
  if (facts.sinceReturnMs < propagationMs)
    return 'load balancers may not have detected its recovery yet';
  return undefined;
}

function countsAsDown({ health, announcedDownBy }: ServiceFacts): boolean {
  return health !== 'up' || announcedDownBy !== undefined;
}

/** A service that is considered up must fail twice before it is reported as down. */
function isConfirmed(facts: ServiceFacts, consecutiveFailures: number): boolean {
  return consecutiveFailures >= (countsAsDown(facts) ? 1 : 2);
}
