import { leaseHolderSchema, z } from '@tserf/agent/plugin';
import { sha256Schema } from './file-ref.js';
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

const { resource, to, by, version, before } = specSchema.shape;
const content = versionSchema.shape.content.unwrap();

/** The content of a new version, as far as the command knows it. */
const stageSchema = z.object({
  resource,
  version,
  /** The content of the spec, without its `file`. */
  content: content.optional(),
  /** Becomes `content.file`: either the bytes of this request, or an earlier upload. */
  file: z
    .discriminatedUnion('type', [
      z.object({ type: z.literal('inline') }),
      z.object({ type: z.literal('upload'), id: z.uuid() }),
    ])
    .optional(),
  /** The SHA-256 that the operator expects of the content. */
  sha256: sha256Schema.optional(),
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
]);

/** What an operator wants to roll out. */
export type Change = Readonly<z.output<typeof changeSchema>>;

/** The parts of a spec that its signer cannot know. */
const draftSchema = versionSchema.extend({
  to,
  before,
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

/** How the commands for a resource are signed. */
const signingRuleSchema = z.object({ action: z.string(), signatures: z.enum(['require', 'log']) });

/** The plan of a rollback. It continues whatever fails, because the version that it replaces is worse. */
export function rollbackPlan(batch = '25%', allowDowntime = false): Plan {
  return { canary: 0, batch, maxFailures: 1_000_000, allowDowntime };
}

/** What a client asks the engine of its agent. See docs/protocol/rollouts.md, "Starting a rollout", and the functions in `client/`. */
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
      /** The private half of the spec's `rolloutKey`. */
      privateKey: z.string().regex(/^[\w-]{43}$/),
      ticket: idSchema.optional(),
    }),
    output: startReplySchema,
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
  /** The sets of targets for which a resource is managed. */
  managed: {
    permission: 'plugin',
    input: z.object({ resource }),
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
    input: z.object({ resource: resource.optional(), after: resource.optional() }),
    output: z.object({ resources: statusSchema, next: resource.optional() }),
  },
  /** Like `status`, with the output of failed reconciliations. */
  statusWithOutput: {
    permission: 'plugin',
    input: z.object({ resource: resource.optional(), after: resource.optional() }),
    output: z.object({ resources: statusSchema, next: resource.optional() }),
  },
} as const;

export const rolloutRequests = {
  ...engineRequests,
  /** Appends the bytes of the request to an upload. Offset 0 starts one. */
  upload: {
    permission: 'plugin',
    input: z.object({ id: z.uuid(), offset: z.int().nonnegative() }),
    output: z.null(),
  },
  /** Stores the file of a new version on this agent, and returns its complete content. */
  stage: { permission: 'plugin', input: stageSchema, output: content },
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
