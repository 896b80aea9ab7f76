import { z } from '@tserf/agent/plugin';
import { signedTextLimit } from '@tserf/signing';
import { versionSchema } from './spec.js';

const idSchema = z.string().min(1).max(64);
const resourceSchema = z.string().min(1).max(4_096);
/** The name of a member or a person. */
const nameSchema = z.string().max(256);
const textSchema = z.string().max(10_000);

/** The `text` of a spec. */
const specTextSchema = z.string().max(signedTextLimit);

const leaseSchema = z.object({
  resource: resourceSchema,
  rollout: idSchema,
  /** The member that runs the rollout. */
  coordinator: nameSchema,
  /** The version that it brings. */
  version: versionSchema.shape.version.optional(),
  /** Whether the rollout is a reconciliation, whose spec has already succeeded. */
  isReconcile: z.boolean(),
  /** Rises with each message of a rollout. */
  seq: z.int().nonnegative(),
  /** The one in the node's last answer. */
  fencingToken: z.string().max(64),
});

const stepNameSchema = z.enum(['prepare', 'apply', 'check', 'undo']);

export type StepName = z.output<typeof stepNameSchema>;

/** A finished rollout, for `tserf history`. */
export const historyEntrySchema = z.object({
  /** The rollout. */
  id: idSchema,
  resource: resourceSchema,
  action: z.enum(['update', 'rollback', 'reconcile']),
  version: z.string().max(64),
  by: nameSchema,
  coordinator: nameSchema,
  beganMs: z.number(),
  endedMs: z.number(),
  result: z.enum(['succeeded', 'failed', 'interrupted']),
  reason: textSchema.optional(),
  /** The nodes that have the version now; after a failure, those where it failed. */
  nodes: z.array(nameSchema).max(10_000),
});

export type HistoryEntry = Readonly<z.output<typeof historyEntrySchema>>;

/** Announces which specs the sender knows. */
export const digestSchema = z.object({
  type: z.literal('digest'),
  from: nameSchema,
  digest: z.string().max(64),
});

/**
 * What one member asks another. Every message is idempotent, so it can be repeated until it is answered. Different versions of tserf
 * understand each other as long as new fields are optional, here and in the answers.
 */
export const messageSchema = z.discriminatedUnion('type', [
  /** Takes or renews the lease, and starts the step unless it has begun. */
  leaseSchema.extend({
    type: z.literal('work'),
    spec: specTextSchema.optional(),
    step: stepNameSchema.optional(),
    /** The members that have the content, or are getting it too. */
    sources: z.array(nameSchema).max(10_000).optional(),
  }),
  /** Frees the lease. */
  leaseSchema.extend({
    type: z.literal('end'),
    /** Only a spec that has succeeded. The node stores it. */
    spec: specTextSchema.optional(),
    entry: historyEntrySchema.optional(),
  }),
  /** Frees the lease of any rollout, which does not get it again. */
  z.object({ type: z.literal('unlock'), resource: resourceSchema }),
  /** Asks for a reconciliation, because the sender lacks this spec's version. */
  z.object({ type: z.literal('behind'), resource: resourceSchema, spec: specTextSchema }),
  digestSchema,
  /** Asks for all specs that have succeeded, from the `offset`-th. */
  z.object({ type: z.literal('specs'), offset: z.int().nonnegative() }),
  /** Asks for the content of a version that the operator has not sent, and for the specs in which it was signed. */
  z.object({
    type: z.literal('find'),
    resource: resourceSchema,
    version: versionSchema.shape.version,
  }),
  /** Asks for the spec of a rollout that this member has coordinated. */
  z.object({ type: z.literal('tried'), resource: resourceSchema, rollout: idSchema }),
  z.object({ type: z.literal('status'), resource: resourceSchema.optional() }),
]);

export type Message = Readonly<z.output<typeof messageSchema>>;

export type DigestMessage = Extract<Message, { type: 'digest' }>;

export type WorkMessage = Extract<Message, { type: 'work' }>;

export type LeaseMessage = Extract<Message, { type: 'work' | 'end' }>;

const stepSchema = z.object({
  /** The rollout and the step, such as `2f1c apply`. */
  key: textSchema,
  /** What it does now, such as `fetching 40 %`. */
  phase: textSchema,
  result: z.enum(['running', 'done', 'failed']),
  reason: textSchema.optional(),
  /** The last lines that a command or the service printed. */
  output: textSchema.optional(),
});

export type StepReport = Readonly<z.output<typeof stepSchema>>;

/** What a node says about a resource. */
const reportSchema = z.object({
  /** The rollout that has the lease. */
  owner: leaseSchema
    .pick({ rollout: true, isReconcile: true, coordinator: true, version: true })
    .optional(),
  fencingToken: z.string().max(64),
  /** The spec that this node has carried out. */
  actual: specTextSchema.optional(),
  /** The newest spec for this node that has succeeded. */
  desired: specTextSchema.optional(),
  step: stepSchema.optional(),
  /** The service is unavailable, for whatever rollout. */
  isUnavailable: z.boolean(),
  /** The desired version has failed here recently, and will be retried later. */
  inBackoff: z.boolean(),
  /** Why the node does not accept the resource. */
  refuses: textSchema.optional(),
  /** Why the actual state differs from the desired one, or why the service is down. */
  problem: textSchema.optional(),
});

export type Report = Readonly<z.output<typeof reportSchema>>;

const resourceStateSchema = z.object({
  resource: resourceSchema,
  /** The version that was carried out last. */
  version: z.string().max(64).optional(),
  desired: z.string().max(64).optional(),
  /** Whether the node has the desired state. */
  isCurrent: z.boolean(),
  /** What it does now. */
  phase: textSchema.optional(),
  /** The coordinator of the rollout that holds the lease. */
  coordinator: nameSchema.optional(),
  problem: textSchema.optional(),
});

/** A resource on one node, for the operator. */
export type ResourceState = Readonly<z.output<typeof resourceStateSchema>>;

/** The answer to each message. Only the fields that the message asks for are there. */
export const answerSchema = z.object({
  reports: z.record(resourceSchema, reportSchema).optional(),
  specs: z.array(specTextSchema).max(10_000).optional(),
  resources: z.array(resourceStateSchema).max(100_000).optional(),
  /** With `resources`: stands for the specs that the member knows, as in `digest`. */
  digest: z.string().max(64).optional(),
  content: versionSchema.shape.content,
});

export type Answer = Readonly<z.output<typeof answerSchema>>;
