import { leaseHolderSchema, serviceStopSchema } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { rolloutActionSchema } from './history.js';
import {
  idSchema,
  nameSchema,
  outputSchema,
  reasonSchema,
  resourceSchema,
  versionNameSchema,
} from './limits.js';

/** Identifies a rollout and the member that tracks its progress. */
export const rolloutRefSchema = z.object({ rollout: idSchema, coordinator: nameSchema });

/** Identifies a rollout and its coordinator. */
export type RolloutRef = Readonly<z.output<typeof rolloutRefSchema>>;

const stateSchema = z.object({
  /** The node's installed version. */
  version: versionNameSchema.optional(),
  desired: versionNameSchema.optional(),
  /** Set if the resource should be stopped. `isCurrent` then says whether it is. */
  stop: serviceStopSchema.optional(),
  /** The port on which the resource's service takes requests. It is omitted during a change. */
  port: z.int().min(1).max(65_535).optional(),
  /** Whether the actual state matches the desired state. */
  isCurrent: z.boolean(),
  /** What the node is doing, such as `draining`. */
  phase: reasonSchema.optional(),
  /** The rollout that holds the node's lease. */
  leasedTo: rolloutRefSchema.optional(),
  /** That rollout's action, once the node has admitted it. */
  action: rolloutActionSchema.optional().catch(undefined),
  /** A rollout of an auxiliary resource, or of another resource of the same service. */
  relatedRollout: leaseHolderSchema.shape.cancel,
  /** Why the node lacks the desired version, how it has drifted, or why its service is down. */
  problem: reasonSchema.optional(),
  /**
   * Something that needs attention but does not affect the installed version, such as an old
   * version that cannot be deleted.
   */
  warning: reasonSchema.optional(),
  /** The output of the failed attempt to apply the desired version on this node. */
  output: outputSchema.optional(),
});

export const resourceStateSchema = stateSchema.extend({
  resource: resourceSchema,
  service: nameSchema.optional(),
});

/** A resource on one node. */
export type ResourceState = Readonly<z.output<typeof resourceStateSchema>>;

const nodeSchema = stateSchema.extend({
  name: z.string(),
  isInMaintenance: z.boolean().optional(),
});

/** The schema of {@link Status}. */
export const statusSchema = z.array(z.object({ resource: z.string(), nodes: z.array(nodeSchema) }));

/** The actual and desired state of each resource on each node, sorted by name. */
export type Status = z.output<typeof statusSchema>;
