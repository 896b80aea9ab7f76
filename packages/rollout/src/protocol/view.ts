import { z } from '@tserf/agent/plugin';
import { historyEntrySchema } from './messages.js';
import { nodeStates } from './progress.js';

// The descriptions become part of the dashboard's OpenAPI document.
const time = z.number().describe('Milliseconds since the epoch.');
const name = z.string().max(4_096);
const text = z.string().max(20_000);
const patterns = z
  .record(name, name)
  .describe('Selects nodes as `-to` does: a pattern for each tag, or for `name`. Empty: all.');
const { action, result } = historyEntrySchema.shape;

/** How a kind presents itself: `tserf COMMAND` manages its resources, and each of them is a NOUN. */
export const kindNamesSchema = z.object({ command: z.string().max(64), noun: z.string().max(64) });

/** A resource on the node that answers. */
export const localViewSchema = z.object({
  version: name.optional(),
  desired: name.optional(),
  state: z.enum(['current', 'changing', 'behind']),
  problem: text.optional(),
});

/** The desired state of a resource: the newest spec that has succeeded. */
export const specViewSchema = z.object({
  id: name,
  number: z.int(),
  version: name,
  previous: name.optional().describe('Where a rollback leads. Missing if none is possible.'),
  to: patterns,
  by: name,
  at: time,
});

/** A rollout in progress, or the most recent one. */
export const rolloutViewSchema = z.object({
  id: name,
  action,
  version: name,
  by: name,
  at: time,
  coordinator: name,
  to: patterns.optional(),
  plan: z
    .object({ canary: z.int(), batch: z.int(), maxFailures: z.int() })
    .optional()
    .describe('Numbers of nodes. Like `to`, it is missing until the leases are acquired.'),
  nodes: z
    .array(
      z.object({
        name,
        state: z.enum(nodeStates),
        phase: text.describe('What it does now, such as `fetching 40 %`.'),
        reason: text.optional(),
        output: text.optional().describe('What the app printed on the first nodes that failed.'),
      }),
    )
    .describe('In the order in which they change: the canaries, then `batch` at a time.'),
  away: z.array(name).describe('Targets that had failed. They get the version when they return.'),
  end: z
    .object({ at: time, result, reason: text.optional() })
    .optional()
    .describe('Missing while it runs.'),
});

/** What one node contributes to a dashboard. The agent that asks need not have the plugin. */
export const viewSchema = z.object({
  kind: kindNamesSchema,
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
    .max(1_000),
  /** The ID of the newest entry in this node's history. */
  lastEnded: z.string().max(64).optional(),
});

export type View = z.output<typeof viewSchema>;
