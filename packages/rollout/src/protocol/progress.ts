import { openEnum, z } from '@tserf/agent/plugin';
import { historyEntrySchema, rolloutActionSchema } from './history.js';
import { nameSchema, nodeSampleSchema, outputSchema, reasonSchema } from './limits.js';
import { migrationSchema } from './migration.js';
import { specsLimit } from './precedence.js';
import { reportedSpecSchema } from './read-spec.js';
import { versionSchema } from './spec.js';

/**
 * The states of a target in a rollout. See docs/internals/protocol/rollouts.md, "States of a
 * target".
 */
export const nodeStates = [
  /** The node has admitted the spec, but has not been told to fetch the content yet. */
  'queued',
  'preparing',
  /** Prepared and waiting for its turn. */
  'waiting',
  /** Running the migration on behalf of all targets. */
  'migrating',
  'applying',
  'done',
  /** The node has gone down or disappeared after its switch, and has not been rolled back. */
  'unhealthy',
  /** An `unhealthy` node that is rolling back. */
  'reverting',
  /** Already had the version. */
  'unchanged',
  /** The change failed, and the node was rolled back to its previous version. */
  'failed',
  /**
   * The node was already unhealthy, and the new version did not fix it. This is not treated as a
   * failure of the new version.
   */
  'still-down',
  'undoing',
  'undone',
  'undo-failed',
  /**
   * The node failed or left before its turn, and will reconcile when it returns. A restart also
   * skips nodes that have no version.
   */
  'skipped',
  /** The node is alive but unresponsive. It will reconcile once it is able to. */
  'unreachable',
  /** The node rejected the spec, and will not reconcile to it. */
  'rejected',
  /** The coordinator runs a newer version, and has reported a state that this one doesn't know. */
  'unknown',
] as const;

/** A target's state in a rollout. */
export type NodeState = (typeof nodeStates)[number];

/** The states of the targets on which a change has not worked. */
export const failedStates = ['failed', 'unhealthy', 'still-down'] as const;

/** Number of nodes per page of progress. */
export const progressPageSize = 250;

/**
 * Maximum number of nodes whose output is included in a list. A few are enough, because nodes
 * usually fail for the same reason.
 */
export const outputsLimit = 3;

/** A target's state as its coordinator reports it, which may run a newer version. */
export const reportedStateSchema = openEnum(nodeStates, 'unknown');

const nodeProgressSchema = z.object({
  name: nameSchema,
  state: reportedStateSchema,
  /** What the node is doing, such as `fetching 40 %`. */
  phase: reasonSchema.optional(),
  /** See `StepContext.remark`. */
  remark: reasonSchema.optional(),
  reason: reasonSchema.optional(),
  output: outputSchema.optional(),
});

export type NodeProgress = Readonly<z.output<typeof nodeProgressSchema>>;

export const outcomeSchema = z.object({
  result: historyEntrySchema.shape.result,
  code: openEnum(
    [
      'node-failed',
      'migration-failed',
      'migration-interrupted',
      'no-healthy-node',
      'last-serving-node',
      'content-unavailable',
      'rejected',
      /** No target of a restart has a version. */
      'no-release',
      'canceled',
      'pause-expired',
      'unlocked',
      'lease-lost',
      'no-quorum',
      'superseded',
      'coordinator-restarted',
      'internal-error',
      /** The change is in effect, but more live targets lack it than the plan allows. */
      'nodes-left-out',
      /** The change is in effect, but a load balancer may still use an old instance. */
      'traffic-not-moved',
      /** The change is in effect, but no load balancer has confirmed that visitors reach a node. */
      'traffic-unconfirmed',
      /** The spec is committed, but most targets have not confirmed it. */
      'unconfirmed',
      /** A newer version has given a code that this one doesn't know. */
      'unknown',
    ],
    'unknown',
  ).optional(),
  reason: reasonSchema.optional(),
});

/** A rollout's result. A success has neither a code nor a reason. */
export type Outcome = Readonly<z.output<typeof outcomeSchema>>;

/** A rollout's progress, as reported by its coordinator. Times are milliseconds since the epoch. */
export const progressSchema = historyEntrySchema
  .pick({ id: true, resource: true, version: true, by: true, coordinator: true, beganMs: true })
  .extend({
    action: rolloutActionSchema,
    spec: reportedSpecSchema,
    /** The other versions that the targets keep or return to, unless the rollout succeeds. */
    replaces: z.array(versionSchema.shape.version).max(specsLimit).optional(),
    nodeCount: z.int().nonnegative(),
    /**
     * One page of targets, sorted by name with the coordinator last. `readProgress` returns all
     * pages.
     */
    nodes: z.array(nodeProgressSchema).max(progressPageSize),
    /**
     * Members that are down or unresponsive and might be targets. If the spec has no `to` patterns,
     * only the member itself knows whether it is a target.
     */
    unknown: nodeSampleSchema,
    migration: migrationSchema.optional(),
    /** Set once it is known that the rollout interrupts a service. It says where, and why. */
    downtime: reasonSchema.optional(),
    /** While the rollout is paused, the time at which it will be canceled. */
    pausedUntilMs: z.number().optional(),
    /** Undefined while the rollout is running. */
    end: outcomeSchema.extend({ atMs: z.number() }).optional(),
  });

/** A rollout's progress, as reported by its coordinator. See {@link progressSchema}. */
export type Progress = Readonly<z.output<typeof progressSchema>>;
