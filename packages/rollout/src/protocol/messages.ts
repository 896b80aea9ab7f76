/**
 * The messages between the engines of two members. See docs/internals/protocol/rollouts.md,
 * "Messages". Every message is idempotent, so it can be retried until it gets a reply.
 *
 *     coordinator                        target
 *       inspect ───────────────────────▶ does it have the resource, and for which service?
 *       survey, acquire, renew ────────▶ the agent's lease on that service
 *       admit ─────────────────────────▶ verifies the operator's signature
 *       step prepare, poll … ──────────▶
 *       step migrate, poll … ──────────▶ one target, if the version needs it
 *       migrated ──────────────────────▶ records the migration
 *       step apply, poll … ────────────▶
 *       halt ──────────────────────────▶ stops applying, if the rollout is being undone
 *       renew, check … ────────────────▶ does it still work?
 *       commit or abort ───────────────▶ stores the outcome
 *       release ───────────────────────▶
 */

import { serviceNamePattern } from '@tserf/agent/experimental';
import { openEnum, z } from '@tserf/agent/plugin';
import {
  batchReplySchema,
  batchRequestSchema,
  contentStateSchema,
  sha256Schema,
} from './content.js';
import { previewSchema } from './dry-run.js';
import { envelopeSchema, proofSchema, signedSchema } from './envelope.js';
import { historyDigestsSchema, historyEntrySchema, historyLogSchema } from './history.js';
import { impactSchema } from './impact.js';
import {
  idSchema,
  nameSchema,
  outputSchema,
  reasonSchema,
  resourceSchema,
  versionNameSchema,
} from './limits.js';
import { migratedSchema, migratorStateSchema, versionKeySchema } from './migration.js';
import { progressSchema } from './progress.js';
import { commonSpecSchema, versionSchema } from './spec.js';
import { resourceStateSchema } from './status.js';
import { viewSchema } from './view.js';

/**
 * Maximum number of sources listed in a step. Nodes that are not listed fetch the content from the
 * listed nodes.
 */
export const sourcesLimit = 200;

/** Maximum number of items in each kind of paged message. */
export const pageSizes = { specIds: 10_000, specs: 20, states: 200, entries: 200, originals: 10 };

export const stepNames = ['prepare', 'migrate', 'apply', 'revert', 'undo'] as const;

export type StepName = (typeof stepNames)[number];

/** `halt-unless-serving` has no effect on a node that is back in rotation on the new version. */
const haltTypeSchema = z.enum(['halt', 'halt-unless-serving']);

export type HaltType = z.output<typeof haltTypeSchema>;

/** Where a halted step has left its node. */
const haltResultSchema = openEnum(['untouched', 'undone', 'undo-failed'], 'undo-failed');

export type HaltResult = z.output<typeof haltResultSchema>;

/** What a coordinator can ask of a node only while it holds the node's lease. */
export type GrantType = 'admit' | StepName | HaltType;

export const interruptedTwice =
  'the step was interrupted twice, because the agent or its plugin stopped';

const rejectionSchema = z.object({
  status: z.literal('rejected'),
  code: openEnum(
    [
      /** The spec or command cannot be parsed. */
      'malformed',
      /** The node has no such resource. */
      'not-a-target',
      /** The node has not admitted this rollout, or the member does not coordinate it. */
      'unknown-rollout',
      /** The message is not signed with the rollout key. */
      'bad-proof',
      /**
       * The command was not signed by an operator with the role, or the signature has expired or was
       * already used.
       */
      'unauthorized',
      /** The command is dated in the future, according to the node's clock. */
      'clock-skew',
      'lease-expired',
      /** The rollout has already finished. */
      'finished',
      /** A newer spec has been committed. */
      'superseded',
      /** The resource is stopped, and the spec doesn't start it. */
      'stopped',
      /** The resource does not accept this content. */
      'refused',
      /** The node's version of tserf lacks something that the command requires. */
      'unsupported',
      /** The node cannot take part now, but will catch up after the rollout. */
      'not-ready',
      /** The commit is valid, but the node would forget it in a restart. */
      'not-saved',
      'not-paused',
    ],
    'refused',
  ),
  message: reasonSchema,
});

export type Rejection = Readonly<z.output<typeof rejectionSchema>>;

export const stepOutcomeSchema = z.discriminatedUnion('status', [
  z.object({
    status: z.literal('done'),
    /** After `prepare`, that of `apply`. After `apply`, that of going back. */
    impact: impactSchema.optional(),
    /** Why visitors may still reach the instance that the step has replaced. */
    leftover: reasonSchema.optional(),
    remark: reasonSchema.optional(),
  }),
  z.object({
    status: z.literal('failed'),
    reason: reasonSchema,
    output: outputSchema.optional(),
    /** The node has rolled back, and is healthy on its previous version. */
    isRestored: z.boolean().optional(),
    /** The step was stopped before it finished. */
    isInterrupted: z.boolean().optional(),
    halted: haltResultSchema.optional(),
    remark: reasonSchema.optional(),
  }),
]);

export type StepOutcome = Readonly<z.output<typeof stepOutcomeSchema>>;

/** A digest that is equal on members that store the same data. */
const digestSchema = z.string().max(64);

const offsetSchema = z.int().nonnegative();

/** Binds a message to a specific lease on a specific node. */
const grantShape = { fencingToken: idSchema, proof: proofSchema };

const rolloutShape = { resource: resourceSchema, rollout: idSchema };

const stepShape = { ...rolloutShape, step: z.enum(stepNames) };

/** Members that have the content or are fetching it. The list is only a hint. */
const sourcesSchema = z.array(nameSchema).max(sourcesLimit);

const only = <Status extends string>(status: Status) => z.object({ status: z.literal(status) });

const acknowledgmentSchema = z.discriminatedUnion('status', [only('ok'), rejectionSchema]);

export type Acknowledgment = Readonly<z.output<typeof acknowledgmentSchema>>;

/** Declares a query between members. */
function message<Shape extends z.ZodRawShape, Output extends z.ZodType>(
  input: Shape,
  output: Output,
) {
  return { permission: 'member', input: z.object(input), output } as const;
}

const controlMessage = message({ command: signedSchema }, acknowledgmentSchema);

export const engineMessages = {
  /** Asks whether the member is a target for a resource. Has no side effects. */
  inspect: message(
    {
      resource: resourceSchema,
      /**
       * If set, the reply's `migrated` covers only this version, and includes it even if a spec
       * already lists it.
       */
      versionKey: versionKeySchema.optional(),
      /** If set, the reply's `migration` is about a version with this content. */
      content: z.record(z.string(), z.unknown()).optional(),
      /** If set, the reply names the service of the resource's owner. */
      restartsOwner: z.boolean().optional(),
    },
    z.discriminatedUnion('status', [
      z.object({
        status: z.literal('target'),
        service: z.string().regex(serviceNamePattern).optional(),
        digest: digestSchema,
        /** `expected` means that the member has no version yet, but a committed spec selects it. */
        release: openEnum(['installed', 'expected', 'none'], 'expected').optional(),
        /** Undefined if the resource has no migration on this member. */
        migration: migratorStateSchema.optional(),
        /** The specs that the next one must override on this member. */
        postdated: commonSpecSchema.shape.overrides,
        /**
         * The versions that the member has installed or knows to be migrated, except those listed
         * in its specs.
         */
        migrated: migratedSchema.optional(),
      }),
      z.object({ status: z.literal('not-a-target'), reason: reasonSchema }),
    ]),
  ),
  /** Asks a leased target to verify and record the spec. */
  admit: message(
    {
      envelope: envelopeSchema,
      ...grantShape,
      /** If set, a node that already has the version first verifies its files, once per rollout. */
      verifies: z.boolean().optional(),
    },
    z.discriminatedUnion('status', [
      z.object({
        status: z.literal('admitted'),
        /**
         * - `intact`: the node has the version.
         * - `damaged`: the node has the version, but it has drifted or is failing its check.
         * - `other`: the node has a different version, or needs to be changed for another reason.
         * - `nothing`: the node has no version to restart.
         */
        holds: openEnum(['intact', 'damaged', 'other', 'nothing'], 'other'),
        /** What is wrong with a `damaged` version. */
        damage: reasonSchema.optional(),
        /** A guess, because the version has not been prepared. */
        impact: impactSchema.optional(),
      }),
      /**
       * The node has admitted the spec, but is still checking its installed version. The
       * coordinator should send the message again.
       */
      only('verifying'),
      rejectionSchema,
    ]),
  ),
  /** Starts a step. Each step of a rollout runs at most once on a node. */
  step: message(
    {
      ...stepShape,
      ...grantShape,
      sources: sourcesSchema,
      /** For `revert`, how the node has failed. */
      failure: reasonSchema.optional(),
      /** If set, the node declines the step unless the versions can overlap. The proof covers it. */
      mustOverlap: z.boolean().optional(),
    },
    z.discriminatedUnion('status', [only('started'), only('busy'), rejectionSchema]),
  ),
  /** Tells a target to stop its `apply` step and go back. `poll` reports the result. */
  halt: message({ ...rolloutShape, ...grantShape, type: haltTypeSchema }, acknowledgmentSchema),
  /**
   * Asks for the state of a step. The reply is delayed for up to half a second while the step runs.
   */
  poll: message(
    stepShape,
    z.discriminatedUnion('status', [
      z.object({
        status: z.literal('not-started'),
        /** Set if the node has declined a step with `mustOverlap`, because of this impact. */
        declined: impactSchema.optional(),
      }),
      z.object({
        status: z.literal('running'),
        phase: reasonSchema.optional(),
        /** The service is back in rotation and healthy, and only has to stay so. */
        isWatched: z.boolean().optional(),
      }),
      ...stepOutcomeSchema.options,
    ]),
  ),
  /** Asks a target to run its health check. That is `not-needed` if lease renewals cover it. */
  check: message(
    {
      ...rolloutShape,
      /** The service that the coordinator watches through lease renewals. */
      service: z.string().max(64).optional(),
    },
    z.discriminatedUnion('status', [
      only('not-needed'),
      // The change has given the resource another service.
      only('moved'),
      only('running'),
      only('passed'),
      z.object({
        status: z.literal('failed'),
        reason: reasonSchema,
        isCompanion: z.boolean().optional(),
      }),
    ]),
  ),
  /** Notifies a participant that the spec's version has been migrated. */
  migrated: message({ envelope: envelopeSchema, proof: proofSchema }, acknowledgmentSchema),
  /** Stores a spec whose envelope includes its commit. */
  commit: message(
    { envelope: envelopeSchema, entry: historyEntrySchema.optional() },
    acknowledgmentSchema,
  ),
  /**
   * Finishes a rollout whose spec does not become the desired state, either because the rollout did
   * not succeed or because it is a restart.
   */
  abort: message(
    { ...rolloutShape, proof: proofSchema, entry: historyEntrySchema },
    acknowledgmentSchema,
  ),

  /** Asks a target what a dry run's spec would change. Retry until the status is `done`. */
  preview: message(
    { envelope: envelopeSchema, proof: proofSchema, sources: sourcesSchema },
    z.discriminatedUnion('status', [
      only('running'),
      z.object({ status: z.literal('done'), preview: previewSchema }),
    ]),
  ),
  /**
   * Asks a member to verify one resource or all of them, at most once per ID. The result then
   * appears in `status`.
   */
  verify: message(
    { resource: resourceSchema.optional(), id: idSchema },
    z.discriminatedUnion('status', [only('running'), only('done')]),
  ),

  /**
   * Asks a coordinator for a page of a rollout's progress. The reply is null if the coordinator
   * does not know the rollout.
   */
  progress: message({ rollout: idSchema, offset: offsetSchema }, progressSchema.nullable()),
  /** Tells a coordinator to resume a paused rollout. */
  promote: controlMessage,
  /** Tells a coordinator to undo a rollout. */
  cancel: controlMessage,
  /** Tells any member to revoke the leases of a rollout. */
  unlock: controlMessage,

  /** Exchanges digests of the desired state. `isPartial` means that the file is unreadable. */
  digest: message(
    { digest: digestSchema },
    z.object({ digest: digestSchema, isPartial: z.literal(true).optional() }),
  ),
  /** Asks for a page of the IDs of all committed specs. */
  specIds: message({ offset: offsetSchema }, z.array(idSchema).max(pageSizes.specIds)),
  specs: message(
    { ids: z.array(idSchema).max(pageSizes.specs) },
    z.array(envelopeSchema).max(pageSizes.specs),
  ),
  /**
   * Asks for the content of a version that the member has retained, and for the signed specs that
   * vouch for that content.
   */
  find: message(
    { resource: resourceSchema, version: versionNameSchema },
    z.object({
      content: versionSchema.shape.content.optional(),
      originals: z.array(signedSchema).max(pageSizes.originals),
    }),
  ),

  /**
   * Asks for the state of one resource, or of the first `limit` resources whose names sort after
   * `after`.
   */
  status: message(
    {
      resource: resourceSchema.optional(),
      after: resourceSchema.optional(),
      limit: z.int().min(1).max(pageSizes.states),
    },
    z.object({
      states: z.array(resourceStateSchema).max(pageSizes.states),
      hasMore: z.boolean(),
      digest: digestSchema,
    }),
  ),
  /** Asks for a digest of each history log that has entries since `sinceMs`. */
  historyDigests: message({ sinceMs: z.number() }, historyDigestsSchema),
  historyIds: message({ sinceMs: z.number(), log: historyLogSchema }, z.array(idSchema).max(1_000)),
  historyEntries: message(
    { ids: z.array(idSchema).max(pageSizes.entries) },
    z.array(historyEntrySchema).max(pageSizes.entries),
  ),
} as const;

/** The queries that rollout plugins receive from other members and from dashboards. */
export const rolloutQueries = {
  ...engineMessages,
  /** Asks whether a member has all files of a manifest. */
  locate: message({ manifest: sha256Schema }, contentStateSchema),
  /**
   * Fetches some of a manifest's chunks. They are sent compressed, as the reply's attached bytes.
   */
  batch: message(batchRequestSchema.shape, batchReplySchema),
  /** Not available to read-only clients, because it includes the output of failed steps. */
  view: message({}, viewSchema),
} as const;

type Messages = typeof engineMessages;

export type MessageName = keyof Messages;

export type MessageInput<Name extends MessageName> = z.output<Messages[Name]['input']>;

export type MessageReply<Name extends MessageName> = z.output<Messages[Name]['output']>;
