/**
 * The request and response schemas of the HTTP API, exported as `@tserf/dashboard/api`. They are
 * the single source for its types, input validation and OpenAPI document. Use `import type` to
 * avoid loading them at runtime.
 *
 * @example
 * ```ts
 * import type { State } from '@tserf/dashboard/api';
 *
 * const response = await fetch('http://127.0.0.1:7380/api/state');
 * const state = (await response.json()) as State;
 * console.log(state.headline.text);
 * ```
 *
 * @experimental
 * @module
 */

import {
  clusterStatusSchema,
  handlerSummarySchema,
  serviceStatusSchema,
  timelineEntrySchema,
  usageSchema,
} from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import {
  historyEntrySchema,
  kindNamesSchema,
  localViewSchema,
  rolloutViewSchema,
  specViewSchema,
  syncSchema,
} from '@tserf/rollout/protocol';

const time = z.number().describe('Milliseconds since the epoch.');
const name = z.string().max(4_096);
const text = z.string().max(20_000);
const names = z.array(name);
const patterns = z
  .record(name, name)
  .describe(
    'Selects nodes like `-to`, with one pattern per tag or for `name`. An empty object selects all nodes.',
  );

const { headline, nodes: nodeSummaries, services: serviceSummaries } = clusterStatusSchema.shape;
const nodeSummary = nodeSummaries.element.shape;

export const statusSchema = clusterStatusSchema;

export const headlineSchema = headline;

export const problemSchema = z.object({
  kind: z.enum(['service', 'warning', 'resource']),
  name,
  reason: text.optional(),
  since: time.optional(),
});

export const nodeSchema = z.object({
  name,
  address: z
    .string()
    .optional()
    .describe('Absent, like `port`, if the node is no longer a member.'),
  port: z.int().optional(),
  status: z
    .enum(['alive', 'leaving', 'left', 'failed', 'none'])
    .describe(
      'As in `tserf members`. `none` means that the node is no longer a member but is still expected.',
    ),
  state: nodeSummary.state
    .optional()
    .describe('As in `tserf status`. Absent for a node that is not expected back.'),
  isOverdue: nodeSummary.isOverdue.describe(
    'Whether the node has been `stopped` for longer than the grace period.',
  ),
  maintenance: nodeSummary.maintenance,
  tserfVersion: nodeSummary.tserfVersion.describe(
    'The version of tserf that the node runs, or last ran, if known.',
  ),
  since: time.optional().describe('When the node came up or went down, if known.'),
  tags: z.record(z.string(), z.string()),
  coordinate: z
    .object({ vec: z.array(z.number()), height: z.number(), adjustment: z.number() })
    .optional()
    .describe(
      'The network coordinate, in seconds. The round-trip time is the distance plus both heights and adjustments.',
    ),
  load: z.array(z.number()).max(3).optional().describe('Load averages over 1, 5 and 15 minutes.'),
  cores: z.int().optional(),
  memory: usageSchema.optional().describe('Memory usage in bytes, excluding the file cache.'),
  disk: usageSchema
    .optional()
    .describe('Disk usage in bytes, for the file system that holds the data directory.'),
  queries: names.optional().describe('Names of queries that its handlers listen for.'),
  problems: z.array(problemSchema),
});

export const checkSchema = serviceStatusSchema.describe(
  'The health check of a service on one node.',
);

export const checkSummarySchema = serviceStatusSchema
  .pick({ day: true, week: true, month: true, responseMs: true })
  .extend({
    lastHour: z
      .string()
      .describe(
        'One character per minute, oldest first. The check failed on no nodes (`1`), some nodes (`~`) or all nodes (`0`), or had no result (`-`).',
      ),
  })
  .describe('The mean availability and median response time of a service across its live nodes.');

export const serviceSchema = serviceSummaries.element
  .extend({ checks: checkSummarySchema.optional() })
  .describe('A service across the cluster, as in `tserf status`.');

export const serviceDetailSchema = z.object({
  checks: z
    .array(checkSchema.extend({ node: name }))
    .describe('One entry for each live node that has replied.'),
});

export const rolloutSchema = rolloutViewSchema
  .partial({ to: true, plan: true })
  .describe(
    'If the coordinator no longer has a record of the rollout, `to` and `plan` are absent, and only the nodes that succeeded or failed are counted.',
  );

export const specSchema = specViewSchema;

export const kindSchema = kindNamesSchema
  .extend({ plugin: name })
  .describe(
    'A rollout kind. `command` is the tserf command that manages its resources, and `noun` is the word for one of them.',
  );

export const resourceNodeSchema = localViewSchema.extend({
  name,
  state: z
    .enum([...localViewSchema.shape.state.out.options, 'unknown'])
    .describe('`unknown` means that the node has not replied.'),
});

export const resourceSchema = z.object({
  name: name.describe('For example, the name of an app or the path of a file.'),
  kind: kindSchema,
  spec: specSchema.optional().describe('The desired state: the newest spec that has succeeded.'),
  nodes: z.array(resourceNodeSchema),
  sync: syncSchema.describe('The summary that `tserf COMMAND status` prints above the nodes.'),
  rollout: rolloutSchema.optional().describe('The running rollout, or else the most recent one.'),
});

const afterMs = z
  .number()
  .describe('Milliseconds between sending the message and receiving the reply.');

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
  kind: z.enum(['node', 'release', 'event', 'query', 'plugin']),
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
    'outage',
    'outage-ended',
    'resolved',
    'succeeded',
    'incomplete',
    'canceled',
    'interrupted',
    'unknown',
    'sent',
    'received',
    'dropped',
    ...timelineEntrySchema.shape.level.out.options,
  ]),
  name: name.optional().describe('The service, resource, event, query or handler.'),
  title: name
    .optional()
    .describe('The description from a plugin, or the command that changed a secret.'),
  version: name.optional(),
  action: historyEntrySchema.shape.action.optional(),
  record: z.string().optional().describe('Identifies the record of a release that it comes from.'),
  corrects: z
    .string()
    .optional()
    .describe('Earlier entries with this `record` were provisional. Discard any that you have.'),
  nodes: names,
  nodeCount: z
    .int()
    .optional()
    .describe('The total number of nodes in a release, of which `nodes` lists only the first ten.'),
  by: name.optional(),
  facts: z.record(z.string(), text).describe('Human-readable details, keyed by label.'),
  output: text.optional().describe('The beginning of the payload of an event or query.'),
});

export const stateSchema = z.object({
  self: name,
  at: time,
  isComplete: z
    .boolean()
    .describe(
      'False until the first replies arrive. Until then, resources and load data may be missing.',
    ),
  refusals: z
    .partialRecord(z.enum(['ping', 'query', 'event', 'log']), z.string())
    .describe('The actions that this client is not allowed to perform, with the reasons.'),
  headline: headlineSchema,
  services: z.array(serviceSchema).describe('Worst first.'),
  nodes: z.array(nodeSchema),
  kinds: z.array(kindSchema),
  resources: z.array(resourceSchema),
  runs: z
    .array(runSchema)
    .describe('The most recent runs sent through this API, newest first, without their responses.'),
});

export const changeSchema = z.object({
  at: time,
  isComplete: z.boolean(),
  headline: headlineSchema.optional(),
  services: z
    .array(serviceSchema)
    .optional()
    .describe('The full list, sent only if any item has changed.'),
  nodes: z.array(nodeSchema).optional().describe('Nodes that are new or have changed.'),
  removed: names.optional().describe('Nodes that are no longer in the list.'),
  kinds: z
    .array(kindSchema)
    .optional()
    .describe('The full list, sent only if any item has changed.'),
  resources: z
    .array(resourceSchema)
    .optional()
    .describe('The full list, sent only if any item has changed.'),
  runs: z.array(runSchema).optional().describe('The full list, sent only if any item has changed.'),
  entries: z.array(entrySchema).optional().describe('New timeline entries, newest first.'),
});

export const historyRequestSchema = z.strictObject({
  before: z.string().optional().describe('The `id` of the last entry of the previous page.'),
  kind: z
    .string()
    .max(100)
    .optional()
    .describe('Comma-separated kinds of entries: `node`, `release`, `event`, `query` or `plugin`.'),
  without: z.string().max(100).optional().describe('Leave out the entries of this `type`.'),
  node: z.string().optional().describe('Return only entries about this node.'),
  text: z
    .string()
    .max(200)
    .optional()
    .describe('Return only entries that contain all of these words, ignoring case.'),
  limit: z.coerce
    .number()
    .int()
    .min(1)
    .max(1_000)
    .default(100)
    .describe('The maximum number of entries.'),
});

export const historySchema = z.object({
  entries: z.array(entrySchema).describe('Newest first.'),
  hasMore: z.boolean(),
});

export const handlerSchema = handlerSummarySchema;

export const detailSchema = z.object({
  missing: text
    .optional()
    .describe('Why the lists are empty, for example because the node has failed.'),
  checks: z.array(checkSchema),
  handlers: z.array(handlerSchema),
  log: z.array(text).describe('Oldest first: `2026/11/23 12:37:56 [INFO] agent: …`.'),
});

export const sendRequestSchema = z.strictObject({
  name: name.min(1).describe('The name of the event or query.'),
  payload: text.optional().describe('The payload, as text.'),
  to: patterns.default({}),
  timeoutMs: z
    .int()
    .min(1)
    .max(600_000)
    .optional()
    .describe('How long to wait for replies, in milliseconds.'),
});

export const failureSchema = z.object({ error: z.string() });

export type Status = z.output<typeof statusSchema>;
export type Headline = z.output<typeof headlineSchema>;
export type Problem = z.output<typeof problemSchema>;
export type Node = z.output<typeof nodeSchema>;
export type Rollout = z.output<typeof rolloutSchema>;
export type Spec = z.output<typeof specSchema>;
export type ResourceNode = z.output<typeof resourceNodeSchema>;
export type Resource = z.output<typeof resourceSchema>;
export type Run = z.output<typeof runSchema>;
export type Entry = z.output<typeof entrySchema>;
export type State = z.output<typeof stateSchema>;
export type Change = z.output<typeof changeSchema>;
export type HistoryRequest = z.output<typeof historyRequestSchema>;
export type History = z.output<typeof historySchema>;
export type Service = z.output<typeof serviceSchema>;
export type ServiceDetail = z.output<typeof serviceDetailSchema>;
export type Check = z.output<typeof checkSchema>;
export type CheckSummary = z.output<typeof checkSummarySchema>;
export type Kind = z.output<typeof kindSchema>;
export type Handler = z.output<typeof handlerSchema>;
export type Detail = z.output<typeof detailSchema>;
export type SendRequest = z.input<typeof sendRequestSchema>;
export type Failure = z.output<typeof failureSchema>;
