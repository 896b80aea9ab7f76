// See docs/internals/protocol/rollouts.md, "Dry runs".

import { z } from '@tserf/agent/plugin';
import { changeCountsSchema } from './content.js';
import {
  nameSchema,
  nodeSampleSchema,
  outputSchema,
  reasonSchema,
  versionNameSchema,
} from './limits.js';

/** How much a dry run reports. What is beyond these limits is counted. */
export const dryRunLimits = {
  changes: 100,
  pathCharacters: 300,
  /** For all files of one node together. */
  diffCharacters: 60_000,
  batches: 50,
};

export const previewSchema = z.object({
  /** The version that the node has now. */
  version: versionNameSchema.optional(),
  counts: changeCountsSchema,
  /** The changes that are closest to the top of the tree. */
  changes: z
    .array(
      z.object({
        path: z.string().max(dryRunLimits.pathCharacters),
        type: changeCountsSchema.keyof(),
        /** The changed lines, as hunks of a unified diff. */
        diff: z.string().max(dryRunLimits.diffCharacters).optional(),
        /** For example, why there is no diff. */
        note: reasonSchema.optional(),
      }),
    )
    .max(dryRunLimits.changes),
  /**
   * `unchanged`: the node would be left alone. `accepted`: nothing speaks against the change, and there is no validation.
   * `failed`: it would fail the rollout. `rejected`, `unreachable`, `skipped`: it would be left out.
   */
  result: z.enum([
    'unchanged',
    'accepted',
    'validated',
    'failed',
    'rejected',
    'unreachable',
    'skipped',
  ]),
  reason: reasonSchema.optional(),
  output: outputSchema.optional(),
});

/** What a rollout would do on one node. */
export type NodePreview = Readonly<z.output<typeof previewSchema>>;

export const dryRunSchema = z.object({
  targetCount: z.int().nonnegative(),
  /** Targets with the same preview are listed together, those with a problem first. */
  groups: z.array(previewSchema.extend({ nodes: nodeSampleSchema })),
  /** The targets in groups that did not fit into the reply. */
  omittedCount: z.int().nonnegative(),
  /** The first batches, if every step succeeds and no node goes down meanwhile. */
  batches: z.array(z.object({ nodes: nodeSampleSchema, isCanary: z.boolean() })),
  /** The targets that would change after those batches. */
  laterCount: z.int().nonnegative(),
  /** The rollout would stop, because this node is the last one that serves its service. */
  lastServingNode: nameSchema.optional(),
  /** Missing if no target has a migration. `done`: the version needs none. `blocked`: the rollout would stop before it. */
  migration: z.enum(['due', 'done', 'blocked']).optional(),
  /** The rollout that it would have to wait for. */
  behind: reasonSchema.optional(),
});

/** What a rollout would do. */
export type DryRun = Readonly<z.output<typeof dryRunSchema>>;

/** A preview that lists no changes. */
export function bareResult(result: NodePreview['result'], reason?: string): NodePreview {
  return { counts: { added: 0, changed: 0, removed: 0 }, changes: [], result, reason };
}
