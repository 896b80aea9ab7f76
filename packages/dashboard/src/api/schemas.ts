/**
 * The entry point `@tserf/dashboard/api`: what the HTTP interface of an agent takes and returns. These schemas are the one source of
 * the types, of the agent's checks and of its OpenAPI document. With `import type`, a program loads nothing.
 */

import { z } from '@tserf/agent/plugin';
import {
  localViewSchema,
  rolloutViewSchema as rolloutSchema,
  specViewSchema as specSchema,
} from '@tserf/rollout/protocol';

const time = z.number().describe('Milliseconds since the epoch.');
const name = z.string().max(4_096);
const text = z.string().max(20_000);
const names = z.array(name);
const patterns = z
  .record(name, name)
  .describe('Selects nodes as `-to` does: a pattern for each tag, or for `name`. Empty: all.');

export const problemSchema = z.object({
  kind: z.enum(['service', 'handler', 'app']),
  name,
  reason: text.optional(),
  since: time.optional(),
});

export const nodeSchema = z.object({
  name,
  address: z.string(),
  port: z.int(),
  status: z.enum(['alive', 'leaving', 'left', 'failed']),
  since: time.optional().describe('When it got this status, if that is known.'),
  tags: z.record(z.string(), z.string()),
  coordinate: z
    .object({ vec: z.array(z.number()), height: z.number(), adjustment: z.number() })
    .optional()
    .describe('In seconds. A round trip is the distance, plus both heights and adjustments.'),
  load: z.array(z.number()).max(3).optional().describe('Of 1, 5 and 15 minutes. Needs `uptime`.'),
  cores: z.int().optional(),
  problems: z.array(problemSchema),
});

export { rolloutSchema, specSchema };

export const appNodeSchema = z.object({
  name,
  ...localViewSchema.shape,
  state: z.enum(['current', 'changing', 'behind', 'unknown']).describe('`unknown`: no answer.'),
});

export const appSchema = z.object({
  name: name.describe('The name of an app, or the path of a file.'),
  kind: z.enum(['app', 'file']),
  spec: specSchema.optional().describe('What is desired: the newest spec that has succeeded.'),
  nodes: z.array(appNodeSchema),
  rollout: rolloutSchema.optional().describe('The one that runs, or else the last one.'),
});

const afterMs = z.number().describe('Milliseconds from the sending to the arrival at this agent.');

export const runSchema = z.object({
  id: z.string(),
  kind: z.enum(['query', 'event', 'ping']),
  name,
  from: name,
  at: time,
  to: patterns,
  targets: names.describe('The live nodes that `to` selects.'),
  confirmed: z.array(z.object({ node: name, ms: afterMs })),
  answers: z.array(z.object({ node: name, ms: afterMs, text })),
  isOver: z.boolean(),
});

export const entrySchema = z.object({
  id: z.string(),
  at: time,
  kind: z.enum(['node', 'release', 'event', 'query']),
  type: z.enum([
    'started',
    'joined',
    'returned',
    'left',
    'failed',
    'removed',
    'tags',
    'down',
    'up',
    'succeeded',
    'interrupted',
    'sent',
    'received',
    'dropped',
  ]),
  name: name.optional().describe('The service, app, file, event or query.'),
  version: name.optional(),
  action: rolloutSchema.shape.action.optional(),
  nodes: names,
  by: name.optional(),
  facts: z.record(z.string(), text).describe('Details for people, by their heading.'),
  output: text.optional().describe('The beginning of the payload of an event or query.'),
});

export const stateSchema = z.object({
  self: name,
  at: time,
  isComplete: z.boolean().describe('False in the first second: apps and loads may be missing.'),
  refusals: z
    .partialRecord(z.enum(['ping', 'query', 'event', 'rollouts', 'stop', 'log']), z.string())
    .describe('What this client may not do, with the reason.'),
  nodes: z.array(nodeSchema),
  apps: z.array(appSchema),
  runs: z.array(runSchema).describe('The last ones of this interface, newest first, no answers.'),
});

export const changeSchema = z.object({
  at: time,
  isComplete: z.boolean(),
  nodes: z.array(nodeSchema).optional().describe('Those that are new or have changed.'),
  removed: names.optional().describe('Nodes that are no longer in the list.'),
  apps: z.array(appSchema).optional().describe('All of them, if one has changed.'),
  runs: z.array(runSchema).optional().describe('All of them, if one has changed.'),
  entries: z.array(entrySchema).optional().describe('New in the history, newest first.'),
});

export const historyRequestSchema = z.strictObject({
  before: z.string().optional().describe('The `id` of the last entry of the page before.'),
  kind: z.string().max(100).optional().describe('Kinds of entries, separated by commas.'),
  node: z.string().optional().describe('Only entries about this node.'),
  text: z
    .string()
    .max(200)
    .optional()
    .describe('Words that must all occur, in upper or lower case.'),
  limit: z.coerce.number().int().min(1).max(1_000).default(100),
});

export const historySchema = z.object({
  entries: z.array(entrySchema).describe('Newest first.'),
  hasMore: z.boolean(),
});

export const checkSchema = z.object({
  name,
  state: z.enum(['up', 'down', 'unknown']),
  since: time.optional(),
  reason: text.optional().describe('Why the last check that failed has failed.'),
  day: z.number().optional().describe('The share of the last day in which it was fine.'),
  minutes: z
    .array(z.literal([1, 0, null]))
    .max(60)
    .describe('The last 60 minutes, oldest first. 1: fine, 0: a check failed, null: not checked.'),
});

export const handlerSchema = z.object({
  name: text,
  kind: name,
  state: name.describe('As in `tserf handlers`: idle, running, hung, inactive, problem, …'),
  problem: text.optional(),
  waiting: z.number(),
  succeeded: z.number(),
  failed: z.number(),
  timedOut: z.number(),
  dropped: z.number(),
  lastResult: name.optional(),
  lastResultAt: time.optional(),
  lastError: text.optional(),
  lastErrorAt: time.optional(),
});

export const detailSchema = z.object({
  missing: text.optional().describe('Why the lists are empty, such as a node that has failed.'),
  checks: z.array(checkSchema),
  handlers: z.array(handlerSchema),
  log: z.array(text).describe('Oldest first: `2026/11/23 12:37:56 [INFO] agent: …`.'),
});

export const sendRequestSchema = z.strictObject({
  name: name.min(1),
  payload: text.optional(),
  to: patterns.default({}),
  timeoutMs: z.int().min(1).max(600_000).optional(),
});

export const rollbackRequestSchema = z.strictObject({
  app: name,
  spec: name.describe('The `id` of the spec to be undone.'),
});

export const rolloutRequestSchema = z.strictObject({
  app: name,
  rollout: name.describe('The `id` of the rollout.'),
});

export const outcomeSchema = z.object({
  hasChanged: z.boolean().describe('False if this had been done before.'),
});

export const failureSchema = z.object({ error: z.string() });

export type Problem = z.output<typeof problemSchema>;
export type Node = z.output<typeof nodeSchema>;
export type Rollout = z.output<typeof rolloutSchema>;
export type Spec = z.output<typeof specSchema>;
export type AppNode = z.output<typeof appNodeSchema>;
export type App = z.output<typeof appSchema>;
export type Run = z.output<typeof runSchema>;
export type Entry = z.output<typeof entrySchema>;
export type State = z.output<typeof stateSchema>;
export type Change = z.output<typeof changeSchema>;
export type HistoryRequest = z.output<typeof historyRequestSchema>;
export type History = z.output<typeof historySchema>;
export type Check = z.output<typeof checkSchema>;
export type Handler = z.output<typeof handlerSchema>;
export type Detail = z.output<typeof detailSchema>;
export type SendRequest = z.input<typeof sendRequestSchema>;
export type RollbackRequest = z.input<typeof rollbackRequestSchema>;
export type RolloutRequest = z.input<typeof rolloutRequestSchema>;
export type Outcome = z.output<typeof outcomeSchema>;
export type Failure = z.output<typeof failureSchema>;
