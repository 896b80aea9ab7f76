import { defineProtocol } from '@tserf/client';
import { z } from 'zod';
import { siteSchema } from '../health/pools/protocol.js';
import {
  doubts,
  instanceStates,
  publishedConditions,
  serviceStates,
} from '../health/vocabulary.js';
import { agentPlugin } from '../node/declared-queries.js';
import { openEnum } from '../system/open-enum.js';
import { nodeStates } from './node-states.js';

/** Milliseconds since the epoch, by the clock of the agent that was asked. */
const time = z.number();
const count = z.int().nonnegative();

/** Something that needs attention, but doesn't change the state of a service. */
const warningSchema = z.object({
  /** Identifies the warning for as long as it lasts, while its message may change. */
  name: z.string(),
  message: z.string(),
});

/** See `ServiceStop`. */
export const serviceStopSchema = z.object({ by: z.string().max(512), atMs: z.int() });

/** One service on one node. */
const serviceInstanceSchema = z.object({
  node: z.string(),
  /**
   * - `serving`: it receives requests, and its check passes.
   * - `unchecked`: it receives requests, but has no check.
   * - `unknown`: there is no telling whether it works, for the `reason` given.
   * - `starting`: it or its agent has just started, and no check has passed yet. Or it is drained for
   *   a restart, but a pool keeps it as its last server. Or a change has repaired it, and still drains it.
   * - `drained`: a rollout or an operator has drained it.
   * - `empty`: the node has no release.
   * - `stopping`: an operator has stopped it, but it still runs on this node.
   * - `stopped`: an operator has stopped it.
   * - `down`: its check is failing.
   * - `rejected`: its load balancer finds fault with it, or is not running.
   * - `offline`: the node has failed or shut down.
   * - `maintenance`: the node is in maintenance, whether or not it is running. If it works and a
   *   pool keeps it as its last server, it is `serving` instead.
   */
  state: openEnum(instanceStates, 'unknown'),
  /** Explains the state, if its name doesn't say enough. */
  reason: z.string().optional(),
  /** Set if the instance is `empty`, and its node is installing a release. */
  isBuilding: z.boolean().optional(),
  version: z.string().optional(),
  /**
   * When this agent first saw this state, where `rejected` and `unknown` count as one. For
   * `offline`, when the node went away.
   */
  sinceMs: time,
  /**
   * Whether the instance is not serving but is expected back: it is `starting`, or it has been
   * `drained` or shut down for less than the grace period, or `unknown`, `rejected` or, during a
   * change, `down` for less than 30 s.
   */
  isInGrace: z.boolean(),
});

/** One service across the cluster. */
const serviceSummarySchema = z.object({
  name: z.string(),
  /**
   * - `outage`: no node serves it, and none of the reasons below applies.
   * - `unknown`: no node is known to serve it, but one may.
   * - `degraded`: it is served, but `down`, `rejected` or `offline` on some nodes.
   * - `starting`, `maintenance`: no node serves it for that reason, and it is not `down` or
   *   `offline` anywhere.
   * - `unchecked`: like `ok`, but no node that receives its requests has a check.
   * - `stopped`: an operator has stopped it, and no live node runs it.
   * - `undeployed`: no node has a release.
   * - `ok`: it is served, and not `down` or `offline` anywhere.
   */
  state: openEnum(serviceStates, 'unknown'),
  /** Set if no instance serves, but the state is `unknown` because the pools don't confirm that. */
  reason: z.string().optional(),
  /** When this agent first saw this state. */
  sinceMs: time,
  /**
   * Whether the state may be due to a reboot or rollout in progress. If so, alerts should be
   * neither raised nor resolved.
   */
  isInGrace: z.boolean(),
  /** The number of instances that are `serving` or `unchecked`. */
  serving: count,
  total: count,
  /** Set if the state is `stopped`. The time is by the operator's clock. */
  stop: serviceStopSchema.optional(),
  /** The distinct versions, the most common first. */
  versions: z.array(z.string()),
  warnings: z.array(warningSchema),
  /** Where visitors reach the service, once for each balancer. Omitted if none has a site. */
  sites: z.array(siteSchema.extend({ balancer: z.string() })).optional(),
  /**
   * Worst first. An ephemeral node that is gone is listed only if the service has no other node.
   */
  nodes: z.array(serviceInstanceSchema),
});

const nodeSummarySchema = z.object({
  name: z.string(),
  /**
   * `stopped` means that the node shut down without being removed. `maintenance` takes precedence
   * over all other states.
   */
  state: openEnum([...nodeStates, 'unknown'], 'unknown'),
  /**
   * When the node became absent, when its maintenance started, or when this agent first saw it
   * alive.
   */
  sinceMs: time,
  /** Whether the node is a live member. A node in maintenance may be either running or offline. */
  isAlive: z.boolean(),
  /** Whether the node has been `stopped` for longer than the grace period. */
  isOverdue: z.boolean(),
  isEphemeral: z.boolean(),
  /**
   * The version of tserf that the agent runs, or last ran. Omitted for a member without an inventory
   * entry, such as a Serf agent.
   */
  tserfVersion: z.string().optional(),
  services: z.array(z.string()),
  /** Empty unless the node is alive. `sinceMs` is when this agent first saw the warning. */
  warnings: z.array(warningSchema.extend({ sinceMs: time })),
  maintenance: z
    .object({ by: z.string(), untilMs: time, reason: z.string().optional() })
    .optional(),
});

/** The state of all services and nodes, as one agent sees it. See docs/reference/status.md. */
export const clusterStatusSchema = z.object({
  atMs: time,
  /** The agent's `shutdown_grace`. */
  graceMs: z.number(),
  /**
   * False for up to 15 s after the agent starts, while other nodes may appear absent only because
   * the agent has not joined the cluster yet. Don't alert during that time.
   */
  isSettled: z.boolean(),
  /** A summary of the most severe user-visible problem. */
  headline: z.object({
    /**
     * `critical`: an outage. `warning`: a degraded, starting or unknown service, a missing node, or
     * a warning. `notice`: maintenance, or a service without a check.
     */
    level: openEnum(['critical', 'warning', 'notice', 'ok'], 'warning'),
    /** One sentence, such as `notes is down.` */
    text: z.string(),
  }),
  /** Worst first, then by name. */
  services: z.array(serviceSummarySchema),
  /**
   * Worst first, then by name. Removed and ephemeral nodes are omitted once they are permanently
   * gone.
   */
  nodes: z.array(nodeSummarySchema),
});

const inventoryNodeSchema = z.object({
  name: z.string(),
  /** False if the node is absent but expected back. It may no longer be in the member list. */
  isAlive: z.boolean(),
  /** Whether it is absent because it has shut down, rather than failed. */
  hasShutDown: z.boolean().optional(),
  /** Whether it has been alive for two minutes without an entry, so it will not answer a plugin. */
  isForeign: z.boolean().optional(),
  /**
   * The names of the node's active plugins. Undefined if that is unknown, because the member has no
   * entry: it is a Serf agent or an embedded member, or it has only just joined.
   */
  plugins: z.array(z.string()).readonly().optional(),
  services: z
    .array(
      z.object({
        name: z.string(),
        /** The service that this one is a background process of, such as `shop` for `shop.worker`. */
        owner: z.string().optional(),
        /** `empty` means that the service is configured, but has no release. */
        condition: openEnum(publishedConditions, 'starting'),
        /** Whether the node lacks part of the service's desired state. */
        isBehind: z.boolean().optional(),
        /** Set if the service is `empty` because an operator has stopped it. */
        stop: serviceStopSchema.optional(),
        /** The time up to which starts have ended all stops for the node. */
        startedMs: z.number().optional(),
        /** Why the node cannot tell the service's health, if it can't. */
        doubt: openEnum(doubts, 'inconclusive').optional(),
        /** The HTTP path that load balancers should probe. */
        healthPath: z.string().optional(),
        version: z.string().optional(),
      }),
    )
    .readonly(),
  /** The sites of the node's load balancers. Omitted if there are none. */
  sites: z.array(z.object({ url: z.string(), service: z.string() })).optional(),
});

/** A node that is alive or expected back, and what it runs. */
export type InventoryNode = z.output<typeof inventoryNodeSchema>;
export type ClusterStatus = z.output<typeof clusterStatusSchema>;
export type ServiceSummary = z.output<typeof serviceSummarySchema>;
export type ServiceInstance = z.output<typeof serviceInstanceSchema>;
export type NodeSummary = z.output<typeof nodeSummarySchema>;

/** The requests that clients can send to their own agent. */
export const statusProtocol = defineProtocol({
  plugin: agentPlugin,
  requests: {
    status: { permission: 'read', input: z.object({}), output: clusterStatusSchema },
    inventory: { permission: 'read', input: z.object({}), output: z.array(inventoryNodeSchema) },
    /** Returns the number of removed nodes. A client needs the `force-leave` permission. */
    removeMissing: { permission: 'plugin', input: z.object({}), output: count },
  },
});
