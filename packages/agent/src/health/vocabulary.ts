// The five ways to describe a service. Each answers a different question, and the later ones are
// derived from the earlier ones. Keep docs/reference/glossary.md in step with this file.
//
//   condition ─┬─ + a fresh check ──► availability                       decides about changes
//   health ────┴─ by gossip ────────► instance state ──► service state   informs people
//
// The lists are plain arrays, so that they can be imported without loading zod.

/**
 * What is there to serve on this node, according to the plugin that manages the service?
 *
 * - `changing`: the plugin is updating it, so its scheduled checks inform only the status.
 * - `empty`: there is nothing to serve yet, or it has been stopped on purpose.
 * - `ready`: it is installed, whether or not it works.
 */
export const serviceConditions = ['changing', 'empty', 'ready'] as const;

export type ServiceCondition = (typeof serviceConditions)[number];

/**
 * The conditions in the inventory. `changing` is too brief to publish. `starting` means that no
 * check has passed since the agent started, and `startup_grace` has not expired, or that the
 * service is restarting on a node with `drain=true`.
 */
export const publishedConditions = ['ready', 'empty', 'starting'] as const;

export type PublishedCondition = (typeof publishedConditions)[number];

/** Does the service work on this node, according to its scheduled checks? */
export type ServiceHealth = 'up' | 'down' | 'flapping';

/**
 * A service's health is frozen during a change, so that a restart raises no alert, and a version that
 * is to repair it stays out of the pools until it has proven itself. Its checks may meanwhile find
 * the opposite, which is what its visitors get.
 */
export const interimHealths = ['failing', 'passing'] as const;

export type InterimHealth = (typeof interimHealths)[number];

/** Why a node may be unable to tell the health of a service. */
export const doubts = ['no-check', 'no-result', 'inconclusive', 'no-plugin'] as const;

export type Doubt = (typeof doubts)[number];

/**
 * Can this node be relied on to serve right now? `pending` means "ask again soon". `rejected` and
 * `unrouted` mean that the node can't be relied on, yet may still get requests: a load balancer
 * finds fault with it, or leaves it out for another reason. See
 * docs/internals/protocol/rollouts.md, "Availability".
 */
export const availabilities = [
  'serving',
  'pending',
  'rejected',
  'unrouted',
  'down',
  'drained',
  'behind',
  'empty',
  'changing',
] as const;

export type ServiceAvailability = (typeof availabilities)[number];

/**
 * An availability as another node sees it. `unknown` means that there is no current report. `gone`
 * means that the node has failed, left, or been unresponsive for too long.
 */
export type ObservedAvailability = ServiceAvailability | 'unknown' | 'gone';

/**
 * What does the cluster know about the service on one node, without asking it? Unlike an
 * availability, this may be seconds old, and exists for offline nodes. Worst first; see
 * `ServiceInstance` for the values.
 */
export const instanceStates = [
  'down',
  'rejected',
  'offline',
  'unknown',
  'starting',
  'stopping',
  'drained',
  'maintenance',
  'stopped',
  'empty',
  'unchecked',
  'serving',
] as const;

/** How is the service doing across its nodes? Worst first; see `ServiceSummary` for the values. */
export const serviceStates = [
  'outage',
  'unknown',
  'degraded',
  'starting',
  'maintenance',
  'unchecked',
  'stopped',
  'undeployed',
  'ok',
] as const;
