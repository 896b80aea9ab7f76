// See docs/internals/protocol/rollouts.md, "Dry runs".

import { serviceStopSchema } from '@tserf/agent/experimental';
import { openEnum, z } from '@tserf/agent/plugin';
import { changeCountsSchema } from './content.js';
import { impactSchema } from './impact.js';
import {
  nameSchema,
  nodeSampleSchema,
  outputSchema,
  reasonSchema,
  versionNameSchema,
} from './limits.js';

/**
 * Limits on the size of a dry run's report. Items beyond these limits are counted but not listed.
 */
export const dryRunLimits = {
  changes: 100,
  pathCharacters: 300,
  /** The total size of the diffs for all files on one node. */
  diffCharacters: 60_000,
  batches: 50,
};

export const previewSchema = z.object({
  /** The node's current version. */
  version: versionNameSchema.optional(),
  counts: changeCountsSchema,
  /** The changes closest to the root of the tree. */
  changes: z
    .array(
      z.object({
        path: z.string().max(dryRunLimits.pathCharacters),
        type: changeCountsSchema.keyof(),
        /** The changed lines, as hunks of a unified diff. */
        diff: z.string().max(dryRunLimits.diffCharacters).optional(),
        /** A short remark, such as why there is no diff. */
        note: reasonSchema.optional(),
      }),
    )
    .max(dryRunLimits.changes),
  /**
   * - `unchanged`: the node is already up to date.
   * - `accepted`: the node would change, and has no validation step.
   * - `failed`, `rejected`: the node would count toward the plan's `maxFailures`.
   * - `excluded`, `unreachable`, `skipped`: the rollout would go on without the node.
   */
  result: openEnum(
    [
      'unchanged',
      'accepted',
      'validated',
      'failed',
      'rejected',
      'excluded',
      'unreachable',
      'skipped',
      /** A newer version has given a result that this one doesn't know. */
      'unknown',
    ],
    'unknown',
  ),
  reason: reasonSchema.optional(),
  output: outputSchema.optional(),
  impact: impactSchema.optional(),
  /** The stop that is in force on the node. */
  stop: serviceStopSchema.optional(),
});

/** What a rollout would do on one node. */
export type NodePreview = Readonly<z.output<typeof previewSchema>>;

export const dryRunSchema = z.object({
  targetCount: z.int().nonnegative(),
  /** Targets grouped by identical previews, with problems first. */
  groups: z.array(
    previewSchema.omit({ impact: true, stop: true }).extend({ nodes: nodeSampleSchema }),
  ),
  /** The number of targets in groups that did not fit in the reply. */
  omittedCount: z.int().nonnegative(),
  /** The first batches, assuming that every step succeeds and no node goes down. */
  batches: z.array(z.object({ nodes: nodeSampleSchema, isCanary: z.boolean() })),
  /** The number of targets that would change after those batches. */
  laterCount: z.int().nonnegative(),
  /**
   * The last node serving its service, if the rollout would stop to avoid taking that node down.
   */
  lastServingNode: nameSchema.optional(),
  /** Describes the silent or slow load balancer, if only that keeps its versions from overlapping. */
  slowBalancer: reasonSchema.optional(),
  /** Where and why the rollout would interrupt a service. */
  downtime: reasonSchema.optional(),
  /** Whether more nodes would fail or reject the spec than the plan allows. */
  hasTooManyFailures: z.boolean().optional(),
  /**
   * Undefined if no target has a migration. `done` means that this version does not need to be
   * migrated. `blocked` means that the rollout would stop before reaching the migration.
   */
  migration: z.enum(['due', 'done', 'blocked']).optional(),
  /** The node that would run a migration that is `due`. */
  migrationNode: nameSchema.optional(),
  /** The rollout that this one would have to wait for. */
  behind: reasonSchema.optional(),
  /** Set if the resource is stopped. The rest of the result assumes that the update starts it. */
  stop: serviceStopSchema.optional(),
});

/** The result of a dry run, which describes what a rollout would do. */
export type DryRun = Readonly<z.output<typeof dryRunSchema>>;

/** A preview that lists no changes. */
export function bareResult(result: NodePreview['result'], reason?: string): NodePreview {
  return { counts: { added: 0, changed: 0, removed: 0 }, changes: [], result, reason };
}
