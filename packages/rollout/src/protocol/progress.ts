import { z } from '@tserf/agent/plugin';
import { historyEntrySchema, rolloutActionSchema } from './history.js';
import { nameSchema, nodeSampleSchema, outputSchema, reasonSchema } from './limits.js';
import { migrationSchema } from './migration.js';
import { envelopeSchema, specSchema } from './spec.js';

/** Where a target stands in a rollout. See docs/internals/protocol/rollouts.md, "States of a target". */
export const nodeStates = [
  /** It has admitted the spec, and has not been told to fetch it yet. */
  'queued',
  'preparing',
  /** It is prepared, and waits for its turn. */
  'waiting',
  /** It runs the migration for all targets. */
  'migrating',
  'applying',
  /** An updated canary is checked once more before the others follow. */
  'checking',
  'done',
  /** It already had the version. */
  'unchanged',
  /** It is back on its previous version. */
  'failed',
  /** It was unhealthy before and the new version has not fixed that, which says nothing about the version. */
  'still-down',
  'undoing',
  'undone',
  'undo-failed',
  /** It died or left before its turn. It reconciles when it returns. A restart also skips a node without a version. */
  'skipped',
  /** It is a live member, but does not answer. It reconciles when it can. */
  'unreachable',
  /** It does not accept the spec, and will not reconcile. */
  'rejected',
] as const;

export type NodeState = (typeof nodeStates)[number];

/** How many nodes a page of progress has. */
export const progressPageSize = 250;

/** Nodes mostly fail for the same reason, so only this many have their output in a list. */
export const outputsLimit = 3;

const nodeProgressSchema = z.object({
  name: nameSchema,
  state: z.enum(nodeStates),
  /** What the node is doing, such as `fetching 40 %`. */
  phase: reasonSchema.optional(),
  reason: reasonSchema.optional(),
  output: outputSchema.optional(),
});

export type NodeProgress = Readonly<z.output<typeof nodeProgressSchema>>;

export const outcomeSchema = z.object({
  result: historyEntrySchema.shape.result,
  code: z
    .enum([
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
      /** With `succeeded`: the spec is committed, but most targets have not confirmed that. */
      'unconfirmed',
    ])
    .optional(),
  reason: reasonSchema.optional(),
});

/** How a rollout ended. A plain success has neither a code nor a reason. */
export type Outcome = Readonly<z.output<typeof outcomeSchema>>;

/** A rollout as its coordinator sees it. Times are milliseconds since the epoch. */
export const progressSchema = historyEntrySchema
  .pick({ id: true, resource: true, version: true, by: true, coordinator: true, beganMs: true })
  .extend({
    action: rolloutActionSchema,
    spec: specSchema.extend({ id: z.string(), envelope: envelopeSchema }),
    nodeCount: z.int().nonnegative(),
    /** One page of the targets, by name and with the coordinator last. `readProgress` returns all of them. */
    nodes: z.array(nodeProgressSchema).max(progressPageSize),
    /** Members that are down or silent, and might be targets: without `to`, only a member itself can tell. */
    unknown: nodeSampleSchema,
    migration: migrationSchema.optional(),
    /** While it waits for `promote` or `cancel`: when it will be canceled. */
    pausedUntilMs: z.number().optional(),
    /** Missing while the rollout runs. */
    end: outcomeSchema.extend({ atMs: z.number() }).optional(),
  });

export type Progress = Readonly<z.output<typeof progressSchema>>;
