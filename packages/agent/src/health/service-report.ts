/** What a plugin knows about a service that it manages. See `Services.declare`. */
export interface ServiceDeclaration {
  readonly name: string;
  /** `empty`: the node has nothing to serve yet. `changing`: the plugin is updating the service, so its scheduled checks are skipped. */
  readonly condition: 'ready' | 'empty' | 'changing';
  /** Whether this node's `drain` tag names the service. */
  readonly isDrained: boolean;
  /** The version that this node runs, for `tserf status` and the dashboard. It is cut to 100 characters. */
  readonly version?: string | undefined;
}

/** A service of this node, as the other members get to know it. */
export interface LocalService {
  readonly name: string;
  /** `starting`: no check has passed since the agent started, and `startup_grace` is not over. */
  readonly condition: 'ready' | 'empty' | 'starting';
  readonly version?: string | undefined;
}

/** Maximum length of a service's version. */
export const versionLimit = 100;

/** Whether a node serves a service; `pending` means "ask again soon". See docs/internals/protocol/rollouts.md, "Availability". */
export type ServiceAvailability = 'serving' | 'pending' | 'down' | 'drained' | 'empty' | 'changing';

/** The availability of one service on one node. */
export interface ServiceReport {
  readonly name: string;
  readonly availability: ServiceAvailability;
  /** Why the service is down or pending, in up to 300 characters. */
  readonly reason?: string | undefined;
}

/** Maximum length of `ServiceReport.reason`. */
export const reportReasonLimit = 300;

/** The outcome of the checks that were run on demand. */
export type FreshCheck =
  /** None was asked for, the service has no check, or its checks cannot tell. */
  | { readonly status: 'none' }
  | { readonly status: 'running'; readonly consecutiveFailures: number }
  | { readonly status: 'passed' }
  | { readonly status: 'failed'; readonly consecutiveFailures: number; readonly problem: string };

/** Everything that the availability of a service depends on. */
export interface ServiceFacts {
  readonly name: string;
  /** The most severe condition that a plugin declares. */
  readonly condition: ServiceDeclaration['condition'];
  /** The worst state that the scheduled checks of any plugin have found. */
  readonly health: 'up' | 'down' | 'flapping';
  /** Reason for the most recent failure of a scheduled check. */
  readonly reason: string | undefined;
  /** Who has put the service into the announced `down` tag, if it is there. No check overrides the operator. */
  readonly announcedDownBy: 'checks' | 'operator' | undefined;
  readonly isAnnouncedDrained: boolean;
  /** Time since the announced `down` and `drain` tags stopped covering the service. Infinity if they never did. */
  readonly sinceReturnMs: number;
  readonly fresh: FreshCheck;
}

/** How long load balancers may take to learn that a service is back. */
export const propagationMs = 1_500;

/** Decides whether this node serves a service. See docs/internals/protocol/rollouts.md, "Availability". */
export function serviceReport(facts: ServiceFacts): ServiceReport {
  const { name, condition } = facts;
  const explained = (availability: ServiceAvailability, reason: string): ServiceReport => ({
    name,
    availability,
    reason: reason.slice(0, reportReasonLimit),
  });
  if (condition !== 'ready') return { name, availability: condition };
  const down = downReason(facts);
  if (down !== undefined) return explained('down', down);
  if (facts.isAnnouncedDrained) return { name, availability: 'drained' };
  const pending = pendingReason(facts);
  return pending === undefined ? { name, availability: 'serving' } : explained('pending', pending);
}

function downReason(facts: ServiceFacts): string | undefined {
  const { health, fresh, reason = 'the down tag names it' } = facts;
  if (facts.announcedDownBy === 'operator') return 'an operator has named it in the down tag';
  if (health === 'flapping') return `flapping: ${reason}`;
  switch (fresh.status) {
    case 'none':
      return countsAsDown(facts) ? reason : undefined;
    case 'passed':
      return undefined;
    case 'failed':
      return isConfirmed(facts, fresh.consecutiveFailures) ? fresh.problem : undefined;
    case 'running':
      // Otherwise a check that always hangs until its timeout would be pending almost all the time.
      return isConfirmed(facts, fresh.consecutiveFailures) ? 'its check keeps failing' : undefined;
  }
}

function pendingReason(facts: ServiceFacts): string | undefined {
  const { fresh } = facts;
  if (fresh.status === 'running') return 'its check has not finished';
  if (fresh.status === 'failed') return `its check failed once: ${fresh.problem}`;
  if (countsAsDown(facts)) return 'it is recovering';
  if (facts.sinceReturnMs < propagationMs) return 'load balancers may not know yet that it is back';
  return undefined;
}

function countsAsDown({ health, announcedDownBy }: ServiceFacts): boolean {
  return health !== 'up' || announcedDownBy !== undefined;
}

/** A service that counts as up gets a second chance. */
function isConfirmed(facts: ServiceFacts, consecutiveFailures: number): boolean {
  return consecutiveFailures >= (countsAsDown(facts) ? 1 : 2);
}
