import { openEnum, z } from '@tserf/agent/plugin';
import { historyDigestsSchema, historyEntrySchema, rolloutActionSchema } from './history.js';
import { migrationSchema } from './migration.js';
import { reportedStateSchema } from './progress.js';
import { syncSchema } from './sync.js';

// The descriptions become part of the dashboard's OpenAPI document.
const time = z.number().describe('Milliseconds since the epoch.');
const name = z.string().max(4_096);
const text = z.string().max(20_000);
const patterns = z
  .record(name, name)
  .describe(
    'Selects nodes like `-to`, with one pattern per tag or for `name`. An empty object selects all nodes.',
  );
const { result } = historyEntrySchema.shape;

/** Maximum number of resources in a view. */
export const viewedResourcesLimit = 1_000;

/** Maximum number of nodes listed in a rollout's view. */
export const viewedNodesLimit = 200;

/**
 * The names used to display a kind: `command` as in `tserf COMMAND`, and `noun` as the word for one
 * of its resources.
 */
export const kindNamesSchema = z.object({
  command: z.string().max(64),
  noun: z.string().max(64),
  canRestart: z.boolean().optional().describe('Whether the kind supports `tserf COMMAND restart`.'),
  logsCommand: z
    .string()
    .max(64)
    .optional()
    .describe("The subcommand that prints a resource's output."),
});

/** A resource's state on the responding node. */
export const localViewSchema = z.object({
  version: name.optional(),
  desired: name.optional(),
  state: openEnum(['current', 'changing', 'behind'], 'behind'),
  reconciliation: openEnum(['waiting', 'failed'], 'waiting')
    .optional()
    .describe('Why the node does not have the desired version yet. `problem` has the details.'),
  problem: text.optional(),
  output: text
    .optional()
    .describe('The output captured when the desired version failed on this node.'),
});

/** A resource's desired state, which is its newest committed spec. */
export const specViewSchema = z.object({
  id: name,
  version: name,
  previous: name
    .optional()
    .describe('The version that a rollback restores. Absent unless there is exactly one.'),
  to: patterns,
  by: name,
  at: time,
});

/** A rollout in progress, or the most recent one. */
export const rolloutViewSchema = z.object({
  id: name,
  action: openEnum(rolloutActionSchema.options, 'update'),
  version: name.optional().describe('Absent for a restart or a start.'),
  by: name,
  at: time,
  coordinator: name,
  to: patterns,
  plan: z
    .object({ canary: z.int(), batch: z.int(), maxFailures: z.int() })
    .describe('The rollout plan, with all values given as node counts.'),
  counts: z
    .preprocess(withUnknownCount, z.partialRecord(reportedStateSchema.out, z.int()))
    .describe('How many targets are in each state.'),
  nodes: z
    .array(
      z.object({
        name,
        state: reportedStateSchema,
        phase: text.optional().describe('What the node is doing, such as `fetching 40 %`.'),
        reason: text.optional(),
        output: text
          .optional()
          .describe('The output of the app. Only included for the first few nodes that failed.'),
      }),
    )
    .max(viewedNodesLimit)
    .describe(
      'Up to 200 targets, sorted by name. Nodes that are changing or have a problem take priority.',
    ),
  migration: migrationSchema
    .optional()
    .describe('Absent unless the rollout has started a migration. Migrations are never undone.'),
  pausedUntil: time
    .optional()
    .describe('While the rollout is paused, the time at which it will be canceled.'),
  end: z
    .object({ at: time, result, reason: text.optional() })
    .optional()
    .describe('Absent while the rollout is running.'),
});

/**
 * One node's contribution to a dashboard. The requesting agent does not need to have the plugin.
 */
export const viewSchema = z.object({
  kind: kindNamesSchema,
  /** The command for the kind's auxiliary resources, which appear only in the history. */
  auxiliaryCommand: kindNamesSchema.shape.command.optional(),
  resources: z
    .array(
      z.object({
        name,
        /** Undefined if this node neither has the resource nor should have it. */
        here: localViewSchema.optional(),
        /** What the summary of all nodes needs in addition. */
        ...syncSchema.pick({ leasedTo: true, stop: true }).shape,
        isInSync: z.boolean().optional(),
        service: name.optional(),
        spec: specViewSchema.optional(),
        /** The last rollout that this node coordinated. */
        rollout: rolloutViewSchema.optional(),
      }),
    )
    .max(viewedResourcesLimit),
  /** Digests of this node's entire history. */
  history: historyDigestsSchema,
});

/** One node's contribution to a dashboard. See {@link viewSchema}. */
export type View = z.output<typeof viewSchema>;

/** Adds up the counts of the states that a newer version has added. */
function withUnknownCount(counts: Readonly<Record<string, number>>): Record<string, number> {
  const sums = new Map<string, number>();
  for (const [name, count] of Object.entries(counts ?? {})) {
    const state = reportedStateSchema.safeParse(name).data ?? name;
    sums.set(state, (sums.get(state) ?? 0) + count);
  }
  return Object.fromEntries(sums);
}
