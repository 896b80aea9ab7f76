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

/** Maximum number of remedies in a node's state. */
export const remediesLimit = 8;

/**
 * What a problem or a warning asks the operator to do.
 *
 * - `stop-or-start`: repeat one of them with a trusted key, because the nodes may disagree.
 * - `sign-again`: roll the resource out again with a trusted key.
 * - `repeat`: repeat the rollout, because the node's own attempt has failed.
 */
const remedySchema = z.object({
  code: z.enum(['stop-or-start', 'sign-again', 'repeat']),
  resource: resourceSchema,
});

export type Remedy = Readonly<z.output<typeof remedySchema>>;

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
  remedies: z.array(remedySchema).max(remediesLimit).optional().catch(undefined),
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
