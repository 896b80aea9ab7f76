import { defineProtocol } from '@tserf/client';
import { z } from 'zod';
import { agentPlugin } from '../node/declared-queries.js';
import { instanceStates, nodeStates, serviceStates } from './states.js';

/** Milliseconds since the epoch, by the clock of the agent that was asked. */
const time = z.number();
const count = z.int().nonnegative();

/** One service on one node. */
const serviceInstanceSchema = z.object({
  node: z.string(),
  /**
   * - `serving`: it gets requests.
   * - `starting`: the agent has just started, and no check has passed yet.
   * - `drained`: by a rollout, or by hand.
   * - `empty`: the node has no release.
   * - `down`: its check fails.
   * - `offline`: the node has failed or shut down.
   * - `maintenance`: the node is in maintenance, whether or not it is running.
   */
  state: z.enum(instanceStates),
  version: z.string().optional(),
  /** When this agent first saw this state. For `offline`, when the node went away. */
  sinceMs: time,
  /** Whether it doesn't serve, but is expected back: `starting`, or `drained` or shut down for less than the grace period. */
  isInGrace: z.boolean(),
});

/** One service across the cluster. */
const serviceSummarySchema = z.object({
  name: z.string(),
  /**
   * - `outage`: no node serves it, for none of the reasons below.
   * - `degraded`: it is served, but `down` or `offline` on some nodes.
   * - `starting`, `maintenance`: no node serves it for that reason, and it is not `down` or `offline` anywhere.
   * - `undeployed`: no node has a release.
   * - `ok`: it is served, and not `down` or `offline` anywhere.
   */
  state: z.enum(serviceStates),
  /** When this agent first saw this state. */
  sinceMs: time,
  /** Whether the state may be a reboot or a rollout in progress. An alert should then be neither raised nor resolved. */
  isInGrace: z.boolean(),
  serving: count,
  total: count,
  /** The distinct versions, the most common first. */
  versions: z.array(z.string()),
  /** Worst first. An ephemeral node that is gone is listed only if the service has no other node. */
  nodes: z.array(serviceInstanceSchema),
});

const nodeSummarySchema = z.object({
  name: z.string(),
  /** `stopped`: it has shut down, and was not removed. `maintenance` takes precedence over all others. */
  state: z.enum(nodeStates),
  /** When it went away, when its maintenance began, or when this agent first saw it alive. */
  sinceMs: time,
  /** Whether it is a live member, which a node in maintenance may or may not be. */
  isAlive: z.boolean(),
  /** Whether it has been `stopped` for longer than the grace period. */
  isOverdue: z.boolean(),
  isEphemeral: z.boolean(),
  services: z.array(z.string()),
  /** The names in the `warn` tag of a live node. */
  warnings: z.array(z.string()),
  maintenance: z
    .object({ by: z.string(), untilMs: time, reason: z.string().optional() })
    .optional(),
});

/** The state of all services and nodes, as one agent sees it. See docs/guides/uptime.md, "Is everything OK?". */
export const clusterStatusSchema = z.object({
  atMs: time,
  /** The agent's `shutdown_grace`. */
  graceMs: z.number(),
  /** False for up to 15 s after the agent has started, while nodes may look absent only because it has not joined them yet. Don't alert then. */
  isSettled: z.boolean(),
  /** The worst thing that users can notice. */
  headline: z.object({
    /** `critical`: an outage. `warning`: a degraded or starting service, or a missing node. `notice`: maintenance or warnings. */
    level: z.enum(['critical', 'warning', 'notice', 'ok']),
    /** One sentence, such as `notes is down.` */
    text: z.string(),
  }),
  /** Worst first, then by name. */
  services: z.array(serviceSummarySchema),
  /** Worst first, then by name. Removed and ephemeral nodes are left out once they are gone for good. */
  nodes: z.array(nodeSummarySchema),
});

export type ClusterStatus = z.output<typeof clusterStatusSchema>;
export type ServiceSummary = z.output<typeof serviceSummarySchema>;
export type ServiceInstance = z.output<typeof serviceInstanceSchema>;
export type NodeSummary = z.output<typeof nodeSummarySchema>;

/** What clients can ask their own agent. */
export const statusProtocol = defineProtocol({
  plugin: agentPlugin,
  requests: {
    status: { permission: 'read', input: z.object({}), output: clusterStatusSchema },
  },
});
