import { z } from '@tserf/agent/plugin';

const time = z.number().describe('Milliseconds since the epoch.');
const name = z.string().max(4_096);
const text = z.string().max(20_000);
const names = z.array(name);
const patterns = z
  .record(name, name)
  .describe('Selects nodes as `-to` does: a pattern for each tag, or for `name`. Empty: all.');

export const rolloutSchema = z.object({
  id: name,
  action: z.enum(['update', 'rollback', 'reconcile']),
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
        state: z.enum([
          'new',
          'preparing',
          'waiting',
          'working',
          'checking',
          'done',
          'unchanged',
          'failed',
          'undoing',
          'undone',
          'undo failed',
          'absent',
        ]),
        phase: text.describe('What it does now, such as `fetching 40 %`.'),
        reason: text.optional(),
        output: text.optional().describe('What the app printed on the first nodes that failed.'),
      }),
    )
    .describe('In the order in which they change: the canaries, then `batch` at a time.'),
  away: names.describe('Targets that had failed. They get the version when they return.'),
  end: z
    .object({
      at: time,
      result: z.enum(['succeeded', 'failed', 'interrupted']),
      reason: text.optional(),
    })
    .optional()
    .describe('Missing while it runs.'),
});

export const specSchema = z.object({
  id: name,
  number: z.int(),
  version: name,
  previous: name.optional().describe('Where a rollback leads. Missing if none is possible.'),
  to: patterns,
  by: name,
  at: time,
});

export const appNodeSchema = z.object({
  name,
  version: name.optional(),
  desired: name.optional(),
  state: z.enum(['current', 'changing', 'behind', 'unknown']).describe('`unknown`: no answer.'),
  problem: text.optional(),
});

const itemSchema = z.object({
  name: appNodeSchema.shape.name,
  /** Missing if this node neither has the resource nor should have it. */
  here: appNodeSchema.omit({ name: true }).optional(),
  spec: specSchema.optional(),
  /** The last one that this node has coordinated. */
  rollout: rolloutSchema.optional(),
});

export const rolloutReportSchema = z.object({
  items: z.array(itemSchema).max(1_000),
  /** The newest entry in the history of this node. */
  lastEnded: z.string().max(64).optional(),
});

/** What the plugins `deploy` and `config-push` answer to the message `view`. The agent that asks need not have them. */
export type RolloutReport = z.output<typeof rolloutReportSchema>;
