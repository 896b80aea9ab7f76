import { z } from '@tserf/agent/plugin';
import { historyDigestsSchema, historyEntrySchema, rolloutActionSchema } from './history.js';
import { migrationSchema } from './migration.js';
import { nodeStates } from './progress.js';

// The descriptions become part of the dashboard's OpenAPI document.
const time = z.number().describe('Milliseconds since the epoch.');
const name = z.string().max(4_096);
const text = z.string().max(20_000);
const patterns = z
  .record(name, name)
  .describe('Selects nodes as `-to` does: a pattern for each tag, or for `name`. Empty: all.');
const { result } = historyEntrySchema.shape;

/** Maximum number of resources in a view. */
export const viewedResourcesLimit = 1_000;

/** Maximum number of nodes that the view of a rollout lists. */
export const viewedNodesLimit = 200;

/** How a kind presents itself: `tserf COMMAND` manages its resources, and each of them is a NOUN. */
export const kindNamesSchema = z.object({
  command: z.string().max(64),
  noun: z.string().max(64),
  canRestart: z.boolean().optional().describe('Whether it has `tserf COMMAND restart`.'),
  logsCommand: z.string().max(64).optional().describe("Prints a resource's output."),
});

/** A resource on the node that answers. */
export const localViewSchema = z.object({
  version: name.optional(),
  desired: name.optional(),
  state: z.enum(['current', 'changing', 'behind']),
  reconciliation: z
    .enum(['waiting', 'failed'])
    .optional()
    .describe('What keeps the node from getting the desired version. `problem` says why.'),
  problem: text.optional(),
  output: text.optional().describe('What was printed when the desired version failed here.'),
});

/** The desired state of a resource: the newest spec that has succeeded. */
export const specViewSchema = z.object({
  id: name,
  version: name,
  previous: name.optional().describe('Where a rollback leads. Missing if none is possible.'),
  to: patterns,
  by: name,
  at: time,
});

/** A rollout in progress, or the most recent one. */
export const rolloutViewSchema = z.object({
  id: name,
  action: rolloutActionSchema,
  version: name,
  by: name,
  at: time,
  coordinator: name,
  to: patterns,
  plan: z
    .object({ canary: z.int(), batch: z.int(), maxFailures: z.int() })
    .describe('Numbers of nodes.'),
  counts: z
    .partialRecord(z.enum(nodeStates), z.int())
    .describe('How many targets are in each state.'),
  nodes: z
    .array(
      z.object({
        name,
        state: z.enum(nodeStates),
        phase: text.optional().describe('What it does now, such as `fetching 40 %`.'),
        reason: text.optional(),
        output: text.optional().describe('What the app printed on the first nodes that failed.'),
      }),
    )
    .max(viewedNodesLimit)
    .describe(
      'Up to 200 targets, by name. Those that are changing or have a problem are preferred.',
    ),
  migration: migrationSchema
    .optional()
    .describe('Missing unless the rollout has started one. Nothing undoes it.'),
  pausedUntil: time.optional().describe('While it waits to be promoted: when it will be canceled.'),
  end: z
    .object({ at: time, result, reason: text.optional() })
    .optional()
    .describe('Missing while it runs.'),
});

/** What one node contributes to a dashboard. The agent that asks need not have the plugin. */
export const viewSchema = z.object({
  kind: kindNamesSchema,
  /** The command for the kind's auxiliary resources, which only the history has. */
  auxiliaryCommand: kindNamesSchema.shape.command.optional(),
  resources: z
    .array(
      z.object({
        name,
        /** Missing if this node neither has the resource nor should have it. */
        here: localViewSchema.optional(),
        spec: specViewSchema.optional(),
        /** The last rollout that this node coordinated. */
        rollout: rolloutViewSchema.optional(),
      }),
    )
    .max(viewedResourcesLimit),
  /** Of the whole history of this node. */
  history: historyDigestsSchema,
});

export type View = z.output<typeof viewSchema>;
