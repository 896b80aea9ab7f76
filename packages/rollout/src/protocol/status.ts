import { z } from '@tserf/agent/plugin';
import { rolloutActionSchema } from './history.js';
import {
  idSchema,
  nameSchema,
  outputSchema,
  peersLimit,
  reasonSchema,
  resourceSchema,
  versionNameSchema,
} from './limits.js';

/** Names a rollout, and the member that knows its progress. */
export const rolloutRefSchema = z.object({ rollout: idSchema, coordinator: nameSchema });

export type RolloutRef = Readonly<z.output<typeof rolloutRefSchema>>;

const stateSchema = z.object({
  /** The version that the node has. */
  version: versionNameSchema.optional(),
  desired: versionNameSchema.optional(),
  /** Whether the actual state is the desired one. */
  isCurrent: z.boolean(),
  /** What the node is doing, such as `draining`. */
  phase: reasonSchema.optional(),
  /** The rollout that holds the node's lease. */
  leasedTo: rolloutRefSchema.optional(),
  /** What that rollout does, once the node has admitted it. */
  action: rolloutActionSchema.optional(),
  /** Why it lacks the desired version, how it has drifted, or why its service is down. */
  problem: reasonSchema.optional(),
  /** Something that needs attention, but does not affect the version, such as an old one that cannot be deleted. */
  warning: reasonSchema.optional(),
  /** What was printed when the desired version failed here. */
  output: outputSchema.optional(),
});

export const resourceStateSchema = stateSchema.extend({
  resource: resourceSchema,
  /** The other members that run its service. Missing if it has none, or if the node cannot remember all of them. */
  peers: z.array(nameSchema).max(peersLimit).readonly().optional(),
});

/** A resource on one node. */
export type ResourceState = Readonly<z.output<typeof resourceStateSchema>>;

const nodeSchema = stateSchema.extend({
  name: z.string(),
  isInMaintenance: z.boolean().optional(),
});

export const statusSchema = z.array(z.object({ resource: z.string(), nodes: z.array(nodeSchema) }));

/** The actual and desired state of each resource on each node, sorted by name. */
export type Status = z.output<typeof statusSchema>;
