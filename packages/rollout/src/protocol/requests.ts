import { leaseHolderSchema, serviceStopSchema } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import {
  batchRequestSchema,
  batchSchema,
  changeCountsSchema,
  manifestLimitsSchema,
  sha256Schema,
} from './content.js';
import { dryRunSchema } from './dry-run.js';
import { envelopeSchema, signedSchema } from './envelope.js';
import { historyEntrySchema } from './history.js';
import { idSchema, nodeSampleSchema, reasonSchema } from './limits.js';
import type { Plan } from './plan.js';
import { progressSchema } from './progress.js';
import { rollbackProposalSchema, rollbackRefusalSchema } from './rollback.js';
import { updateSchema } from './spec.js';
import { rolloutRefSchema, statusSchema } from './status.js';
import { expectedStopsSchema, stopOutcomeSchema } from './stop.js';
import { kindNamesSchema } from './view.js';

const { resource, to, by, version, content, before, migrated, overrides } = updateSchema.shape;

/** The content of a new version, as far as the command knows it. */
const stageSchema = z.object({
  resource,
  version,
  /** The spec's content. If it has a `manifest`, the files must already have been uploaded. */
  content,
  /**
   * Parameters for the plugin's `admit` and `resolveContent` hooks. The parameters are neither
   * signed nor stored.
   */
  params: z.record(z.string(), z.unknown()).optional(),
});

export type StageRequest = Readonly<z.output<typeof stageSchema>>;

/** Whether an update or a rollback also starts a resource that is stopped. It needs an empty `to`. */
const starts = z.boolean().optional();

const changeSchema = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('update'),
    resource,
    version,
    content,
    to,
    /**
     * Set if the operator does not have the content, in which case the spec must be backed by an
     * earlier signed spec for the same version.
     */
    isKept: z.boolean().optional(),
    restartsOwner: updateSchema.shape.restartsOwner,
    ignoresCache: updateSchema.shape.ignoresCache,
    migrateOn: updateSchema.shape.migrateOn,
    starts,
  }),
  z.object({
    type: z.literal('rollback'),
    resource,
    /** The version to go back to. */
    version,
    /** If empty, all nodes that have a desired version. */
    to,
    starts,
  }),
  z.object({ type: z.literal('restart'), resource, to }),
  z.object({ type: z.literal('start'), resource }),
]);

/** A change that an operator requests: an update, a rollback, a restart or a start. */
export type Change = Readonly<z.output<typeof changeSchema>>;

/** What a signer needs to make its spec the newest. */
const orderSchema = z.object({
  /** The earliest `atMs` that makes the spec newer than all known specs, apart from `overrides`. */
  earliestMs: z.number(),
  overrides,
});

/** The parts of an update or a rollback that its signer cannot know. */
const versionDraftSchema = z.object({
  version,
  content,
  to,
  before,
  migrated,
  /** Set if a rollback leaves the undone version to other nodes: these, and new ones. */
  keepers: nodeSampleSchema.optional(),
  /** What the spec carries forward, unless it starts the resource itself. */
  startedMs: updateSchema.shape.startedMs,
  /** The stop that it ends. */
  stop: serviceStopSchema.optional(),
  /** The earlier specs to include in the envelope. */
  evidence: envelopeSchema.pick({ original: true, undoes: true, previous: true }),
});

export type VersionDraft = Readonly<z.output<typeof versionDraftSchema>>;

/** The parts of a spec that its signer cannot know. Only an update or a rollback has a `subject`. */
const draftSchema = orderSchema.extend({ subject: versionDraftSchema.optional() });

export type Draft = Readonly<z.output<typeof draftSchema>>;

const waitingSchema = z.object({ status: z.literal('waiting'), behind: leaseHolderSchema });

const turnSchema = z.discriminatedUnion('status', [
  z.object({ status: z.literal('ready'), draft: draftSchema }),
  /**
   * Another rollout holds the service or is ahead in the queue. Keep polling to stay in the queue.
   */
  waitingSchema,
  /** The same change is already being rolled out. */
  rolloutRefSchema.extend({ status: z.literal('running') }),
  /** No live target of a restart runs a version. */
  z.object({ status: z.literal('no-release') }),
  /** The resource is stopped, and the change doesn't start it. */
  z.object({ status: z.literal('stopped'), stop: serviceStopSchema }),
  rollbackRefusalSchema,
]);

export type Turn = Readonly<z.output<typeof turnSchema>>;

const startReplySchema = z.discriminatedUnion('status', [
  rolloutRefSchema.extend({ status: z.literal('started') }),
  /** Another rollout acquired the leases first. Nothing has changed; request another turn. */
  waitingSchema,
  /**
   * Another rollout has succeeded since the draft was made. Nothing has changed; request a new
   * draft.
   */
  z.object({ status: z.literal('outdated') }),
]);

export type StartReply = Readonly<z.output<typeof startReplySchema>>;

/** The private key for a spec's `rolloutKey`. */
const privateKeySchema = z.string().regex(/^[\w-]{43}$/);

const statusRequestSchema = z.object({
  resource: resource.optional(),
  after: resource.optional(),
});

/** How the commands for a resource are signed. */
const signingRuleSchema = z.object({ action: z.string(), signatures: z.enum(['require', 'log']) });

/**
 * Returns the plan for a rollback. It has no canary and continues past failed steps, because the
 * version being replaced is assumed to be worse.
 */
export function rollbackPlan(batch = '25%', allowDowntime = false): Plan {
  return { canary: 0, batch, maxFailures: 'unlimited', allowDowntime };
}

/**
 * The requests that a client sends to its agent's engine. See docs/internals/protocol/rollouts.md,
 * "Starting a rollout", and the functions in `client/`.
 */
export const engineRequests = {
  /** Returns the signing rule for a resource, or null if signatures are not required. */
  signing: {
    permission: 'plugin',
    input: z.object({ resource }),
    output: signingRuleSchema.nullable(),
  },
  /**
   * Drafts the spec for a change, unless another rollout is ahead. In that case, a client with a
   * `ticket` is queued until it is its turn. Does not start the rollout.
   */
  turn: {
    permission: 'plugin',
    input: z.object({ change: changeSchema, by, ticket: idSchema.optional() }),
    output: turnSchema,
  },
  /** Finds the version for a rollback that names none, unless that would be a guess. */
  proposeRollback: {
    permission: 'plugin',
    input: z.object({ resource, to }),
    output: z.union([rollbackProposalSchema, rollbackRefusalSchema]),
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
  /** Previews what the update of a dry run would change. Replies once all targets have responded. */
  dryRun: {
    permission: 'plugin',
    input: z.object({ envelope: envelopeSchema, privateKey: privateKeySchema }),
    output: dryRunSchema,
  },
  /**
   * Asks all members to verify their files, and returns the members that have not finished. Poll
   * with the same ID until none remain.
   */
  verify: {
    permission: 'plugin',
    input: z.object({ resource: resource.optional(), id: idSchema }),
    output: z.object({
      running: nodeSampleSchema,
      silent: nodeSampleSchema,
      mismatch: reasonSchema.optional(),
    }),
  },
  /**
   * Returns a page of a rollout's progress from any coordinator, or null if that coordinator no
   * longer knows the rollout. Not available to read-only clients, because the progress includes
   * command output.
   */
  progress: {
    permission: 'plugin',
    input: rolloutRefSchema.extend({ offset: z.int().nonnegative() }),
    output: progressSchema.nullable(),
  },
  /**
   * Delivers `promote`, `cancel` or `unlock`. Returns the members that applied it, and fails if
   * none did.
   */
  control: {
    permission: 'plugin',
    input: z.object({ command: signedSchema, coordinator: rolloutRefSchema.shape.coordinator }),
    output: z.object({ nodes: nodeSampleSchema, refusal: reasonSchema.optional() }),
  },
  /**
   * Drafts the spec that stops or forgets a resource, or returns null if it is not managed. Fails if it was
   * never managed, unless `mayBeUnknown` is set.
   */
  managed: {
    permission: 'plugin',
    input: z.object({ resource, mayBeUnknown: z.boolean().optional() }),
    output: orderSchema.nullable(),
  },
  /** Stores a committed spec that needs no rollout, because it stops or forgets a resource. */
  declare: {
    permission: 'plugin',
    input: z.object({
      envelope: envelopeSchema,
      expected: expectedStopsSchema.readonly().optional(),
    }),
    output: z.null(),
  },
  /** Waits for the outcome of the last stop of a resource that this agent has declared. */
  stopOutcome: { permission: 'plugin', input: z.object({ resource }), output: stopOutcomeSchema },
  /**
   * Returns a page of resources, without the output of failed steps. To get the next page, pass
   * `next` as `after`.
   */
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
  /** Returns this agent's limits on a version's files, or null if the plugin accepts none. */
  limits: { permission: 'plugin', input: z.object({}), output: manifestLimitsSchema.nullable() },
  /**
   * Returns the next batches to upload for a manifest, or an empty list if the upload is complete.
   * `remaining` is the total number of missing batches, which is known once the agent has the file
   * list.
   */
  missing: {
    permission: 'plugin',
    input: z.object({ manifest: sha256Schema }),
    output: z.object({ batches: z.array(batchSchema).readonly(), remaining: z.int().optional() }),
  },
  /** Stores a batch, which is sent compressed as the request's attached bytes. */
  upload: { permission: 'plugin', input: batchRequestSchema, output: z.null() },
  /**
   * Asks the plugin to check a new version and resolve its content. `changes` compares its files
   * with those of the newest version.
   */
  stage: {
    permission: 'plugin',
    input: stageSchema,
    output: z.object({
      content,
      changes: changeCountsSchema.optional(),
      remarks: z.array(z.string()).optional(),
    }),
  },
  /**
   * Returns the most recent history entries from all members, oldest first. Only entries that
   * finished since `sinceMs` (milliseconds since the epoch) are included.
   */
  history: {
    permission: 'read',
    input: z.object({ sinceMs: z.number() }),
    output: z.object({
      kind: kindNamesSchema,
      entries: z.array(historyEntrySchema),
      /** The number of older entries that did not fit. */
      omitted: z.int().nonnegative(),
      /** The live members whose entries could not be fetched. */
      silent: nodeSampleSchema,
      /** Set if one of them runs an incompatible version. */
      mismatch: reasonSchema.optional(),
    }),
  },
} as const;

type Requests = typeof engineRequests;

/** The engine's requests, as async functions. A client creates them with {@link requestsOf}. */
export type EngineRequests = {
  readonly [Name in keyof Requests]: (
    input: z.output<Requests[Name]['input']>,
  ) => Promise<z.output<Requests[Name]['output']>>;
};
