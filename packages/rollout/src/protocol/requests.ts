import { leaseHolderSchema, z } from '@tserf/agent/plugin';
import {
  batchRequestSchema,
  batchSchema,
  changeCountsSchema,
  manifestLimitsSchema,
  sha256Schema,
} from './content.js';
import { dryRunSchema } from './dry-run.js';
import { historyEntrySchema } from './history.js';
import { idSchema, nodeSampleSchema, reasonSchema } from './limits.js';
import { progressSchema } from './progress.js';
import {
  envelopeSchema,
  type Plan,
  signedSchema,
  specSchema,
  specsLimit,
  versionSchema,
} from './spec.js';
import { rolloutRefSchema, statusSchema } from './status.js';
import { kindNamesSchema } from './view.js';

const { resource, to, by, version, before, migrated } = specSchema.shape;
const content = versionSchema.shape.content.unwrap();

/** The content of a new version, as far as the command knows it. */
const stageSchema = z.object({
  resource,
  version,
  /** The content of the spec. If it has a `manifest`, its files must have been uploaded. */
  content,
  /** For the plugin's `admit` and `resolveContent`. They are neither signed nor stored. */
  params: z.record(z.string(), z.unknown()).optional(),
});

export type StageRequest = Readonly<z.output<typeof stageSchema>>;

const changeSchema = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('update'),
    resource,
    version,
    content,
    to,
    /** The operator does not have the content, so the spec must be based on an earlier signed one. */
    isKept: z.boolean().optional(),
  }),
  z.object({
    type: z.literal('rollback'),
    resource,
    /** The version that the operator expects. With it, the rollback also runs right after a failed rollout. */
    version: version.optional(),
  }),
  z.object({ type: z.literal('restart'), resource, to }),
]);

/** What an operator wants to roll out. */
export type Change = Readonly<z.output<typeof changeSchema>>;

/** The parts of a spec that its signer cannot know. */
const draftSchema = versionSchema.extend({
  to,
  before,
  migrated,
  /** The earliest `atMs` with which the spec outranks all known ones. */
  earliestMs: z.number(),
  /** The earlier specs that go into its envelope. */
  evidence: envelopeSchema.pick({ original: true, undoes: true, previous: true }),
});

export type Draft = Readonly<z.output<typeof draftSchema>>;

const waitingSchema = z.object({ status: z.literal('waiting'), behind: leaseHolderSchema });

const turnSchema = z.discriminatedUnion('status', [
  z.object({ status: z.literal('ready'), draft: draftSchema }),
  /** Another rollout has the service, or has waited longer. Ask again to keep the place in the queue. */
  waitingSchema,
  /** The same change is already being rolled out. */
  rolloutRefSchema.extend({ status: z.literal('running') }),
  /** No live target of a restart has a version. */
  z.object({ status: z.literal('no-release') }),
]);

export type Turn = Readonly<z.output<typeof turnSchema>>;

const startReplySchema = z.discriminatedUnion('status', [
  rolloutRefSchema.extend({ status: z.literal('started') }),
  /** Another rollout was faster. Nothing has changed; ask for the next turn. */
  waitingSchema,
  /** Another rollout has succeeded since the draft. Nothing has changed; ask for a new draft. */
  z.object({ status: z.literal('outdated') }),
]);

export type StartReply = Readonly<z.output<typeof startReplySchema>>;

/** The private half of a spec's `rolloutKey`. */
const privateKeySchema = z.string().regex(/^[\w-]{43}$/);

const statusRequestSchema = z.object({
  resource: resource.optional(),
  /** Without `resource`: lists the auxiliary resources of this one, which are left out otherwise. */
  owner: resource.optional(),
  after: resource.optional(),
});

/** How the commands for a resource are signed. */
const signingRuleSchema = z.object({ action: z.string(), signatures: z.enum(['require', 'log']) });

/** The plan of a rollback. It continues whatever fails, because the version that it replaces is worse. */
export function rollbackPlan(batch = '25%', allowDowntime = false): Plan {
  return { canary: 0, batch, maxFailures: 1_000_000, allowDowntime };
}

/** What a client asks the engine of its agent. See docs/internals/protocol/rollouts.md, "Starting a rollout", and the functions in `client/`. */
export const engineRequests = {
  /** Null if commands need no signature. */
  signing: {
    permission: 'plugin',
    input: z.object({ resource }),
    output: signingRuleSchema.nullable(),
  },
  /** Drafts the spec for a change when no other rollout is in the way. With a `ticket`, the client queues until then. Starts nothing. */
  turn: {
    permission: 'plugin',
    input: z.object({ change: changeSchema, by, ticket: idSchema.optional() }),
    output: turnSchema,
  },
  /** Acquires the leases for a spec, and coordinates its rollout in the background. */
  start: {
    permission: 'plugin',
    input: z.object({
      envelope: envelopeSchema,
      privateKey: privateKeySchema,
      ticket: idSchema.optional(),
    }),
    output: startReplySchema,
  },
  /** Shows what a spec with `isDryRun` would change. It answers when all targets have. */
  dryRun: {
    permission: 'plugin',
    input: z.object({ envelope: envelopeSchema, privateKey: privateKeySchema }),
    output: dryRunSchema,
  },
  /** Has all members verify what they have, and returns those that have not finished. Repeat it with the same ID until there are none. */
  verify: {
    permission: 'plugin',
    input: z.object({ resource: resource.optional(), id: idSchema }),
    output: z.object({ running: nodeSampleSchema, silent: nodeSampleSchema }),
  },
  /** A page of a rollout's progress, from any coordinator. Null if that has forgotten the rollout. Not for readers: it has output. */
  progress: {
    permission: 'plugin',
    input: rolloutRefSchema.extend({ offset: z.int().nonnegative() }),
    output: progressSchema.nullable(),
  },
  /** Delivers `promote`, `cancel` or `unlock`. Returns the members that have applied it, and fails if there are none. */
  control: {
    permission: 'plugin',
    input: z.object({ command: signedSchema, coordinator: rolloutRefSchema.shape.coordinator }),
    output: z.object({ nodes: nodeSampleSchema, refusal: reasonSchema.optional() }),
  },
  /** The sets of targets for which a resource is managed. It fails for one that never was, unless `mayBeUnknown`. */
  managed: {
    permission: 'plugin',
    input: z.object({ resource, mayBeUnknown: z.boolean().optional() }),
    output: z.array(draftSchema.pick({ version: true, to: true, earliestMs: true })),
  },
  /** Stores committed specs without content, which stop managing a resource. */
  forget: {
    permission: 'plugin',
    input: z.object({ envelopes: z.array(envelopeSchema).max(specsLimit) }),
    output: z.null(),
  },
  /** A page of resources. If there is a `next`, pass it as `after` for the following page. It has no output of failed steps. */
  status: {
    permission: 'read',
    input: statusRequestSchema,
    output: z.object({ resources: statusSchema, next: resource.optional() }),
  },
  /** Like `status`, with the output of failed reconciliations. */
  statusWithOutput: {
    permission: 'plugin',
    input: statusRequestSchema,
    output: z.object({ resources: statusSchema, next: resource.optional() }),
  },
} as const;

export const rolloutRequests = {
  ...engineRequests,
  /** How many files this agent accepts for one version. Null if the plugin accepts none. */
  limits: { permission: 'plugin', input: z.object({}), output: manifestLimitsSchema.nullable() },
  /** The next batches to upload for a manifest; none when it is complete. `remaining` counts all, once the agent has the list of files. */
  missing: {
    permission: 'plugin',
    input: z.object({ manifest: sha256Schema }),
    output: z.object({ batches: z.array(batchSchema).readonly(), remaining: z.int().optional() }),
  },
  /** Stores a batch, which travels compressed as the bytes of the request. */
  upload: { permission: 'plugin', input: batchRequestSchema, output: z.null() },
  /** Has the plugin check a new version and complete its content. `changes` compares its files with those of the newest version. */
  stage: {
    permission: 'plugin',
    input: stageSchema,
    output: z.object({ content, changes: changeCountsSchema.optional() }),
  },
  /** The newest entries that ended since `sinceMs` (milliseconds since the epoch) on any member, oldest first. */
  history: {
    permission: 'read',
    input: z.object({ sinceMs: z.number() }),
    output: z.object({
      kind: kindNamesSchema,
      entries: z.array(historyEntrySchema),
      /** How many older entries did not fit. */
      omitted: z.int().nonnegative(),
    }),
  },
} as const;

type Requests = typeof engineRequests;

/** The requests that the engine answers, as functions. A client gets them from `requestsOf`. */
export type EngineRequests = {
  readonly [Name in keyof Requests]: (
    input: z.output<Requests[Name]['input']>,
  ) => Promise<z.output<Requests[Name]['output']>>;
};
