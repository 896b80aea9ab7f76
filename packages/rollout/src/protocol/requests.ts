import { z } from '@tserf/agent/plugin';
import { sha256Schema } from './file-ref.js';
import { historyEntrySchema } from './messages.js';
import { progressSchema } from './progress.js';
import { specSchema, specsLimit, versionSchema } from './spec.js';
import { kindNamesSchema } from './view.js';

const { resource, to, by, plan, version, content, before } = specSchema.shape;

/** A request to roll out a version. */
const updateSchema = z.object({
  resource,
  version,
  to,
  by,
  plan,
  /** The content of the spec, without its `file`. */
  content,
  /** Becomes `content.file`: either the bytes of this request, or an earlier upload. */
  file: z
    .discriminatedUnion('type', [
      z.object({ type: z.literal('inline') }),
      z.object({ type: z.literal('upload'), id: z.uuid() }),
    ])
    .optional(),
  /** The SHA-256 that the operator expects of the content. */
  sha256: sha256Schema.optional(),
  /** The operator does not have the content, so the spec must be based on an earlier signed one. */
  isKept: z.boolean().optional(),
  /** For the plugin's `admit` and `resolveContent`. They are neither signed nor stored. */
  params: z.record(z.string(), z.unknown()).optional(),
});

export type UpdateRequest = Readonly<z.output<typeof updateSchema>>;

const rollbackSchema = z.object({ resource, by, plan });

const forgetSchema = z.object({ resource, by });

/** The changes that need a signature, unless the plugin runs with `unsigned: true`. */
const changeSchema = z.discriminatedUnion('type', [
  updateSchema.extend({ type: z.literal('update') }),
  rollbackSchema.extend({ type: z.literal('rollback') }),
  forgetSchema.extend({ type: z.literal('forget') }),
]);

export type Change = Readonly<z.output<typeof changeSchema>>;

/** The parts of a spec that its signer cannot know. The signer takes nothing else from the agent. */
const specDraftSchema = versionSchema.extend({
  to,
  before,
  /** The lowest number, and therefore the earliest time, that the spec can have. */
  number: z.number(),
  /** Earlier signed specs that confirm the content and the targets. */
  basis: z.array(z.string()),
});

export type SpecDraft = Readonly<z.output<typeof specDraftSchema>>;

const signingRuleSchema = z.object({ action: z.string(), signatures: z.enum(['require', 'log']) });

/** How the specs of a resource are signed. */
export type SigningRule = Readonly<z.output<typeof signingRuleSchema>>;

/** The actual and desired state of each resource on each node, sorted by name. */
export const statusSchema = z.array(
  z.object({
    resource: z.string(),
    nodes: z.array(
      z.object({
        name: z.string(),
        version: z.string().optional(),
        desired: z.string().optional(),
        isCurrent: z.boolean(),
        /** What the node is doing, such as `draining`. */
        phase: z.string().optional(),
        /** The coordinator of the rollout that holds the node's lease. */
        coordinator: z.string().optional(),
        problem: z.string().optional(),
      }),
    ),
  }),
);

export type Status = z.output<typeof statusSchema>;

/** The plan of a rollback. It continues whatever fails, because the version that it replaces is worse. */
export function rollbackPlan(batch = '25%') {
  return { canary: 0, batch, maxFailures: 1_000_000 };
}

const signedSpec = z.string();

/** What a client asks the rollout plugin of its agent. */
export const rolloutRequests = {
  /** Appends the bytes of the request to an upload. Offset 0 starts one. */
  upload: {
    permission: 'plugin',
    input: z.object({ id: z.uuid(), offset: z.int().nonnegative() }),
    output: z.null(),
  },
  /** Null if specs need no signature. */
  signing: {
    permission: 'plugin',
    input: z.object({ resource }),
    output: signingRuleSchema.nullable(),
  },
  /** Drafts the specs for a change, so that the client can sign them. Starts nothing. */
  draft: { permission: 'plugin', input: changeSchema, output: z.array(specDraftSchema) },
  /** Starts the rollout of a signed spec. */
  start: { permission: 'plugin', input: z.object({ spec: signedSpec }), output: progressSchema },
  /** Stores signed specs without content, which stop managing a resource. */
  retire: {
    permission: 'plugin',
    input: z.object({ specs: z.array(signedSpec).max(specsLimit) }),
    output: z.null(),
  },
  /** This and the next three are unsigned. They fail under `signatures: require`. */
  update: { permission: 'plugin', input: updateSchema, output: progressSchema },
  rollback: { permission: 'plugin', input: rollbackSchema, output: progressSchema },
  forget: { permission: 'plugin', input: forgetSchema, output: z.null() },
  /** Repeats a rollout that has failed. */
  restart: {
    permission: 'plugin',
    input: z.object({ resource, by, rollout: z.string(), coordinator: z.string() }),
    output: progressSchema,
  },
  /** The last rollout of a resource that this agent coordinated. Not for readers: it has the output of failed steps. */
  progress: {
    permission: 'plugin',
    input: z.object({ resource }),
    output: progressSchema.nullable(),
  },
  /** Stops the running rollout and releases its leases. Returns the status from just before. */
  unlock: { permission: 'plugin', input: z.object({ resource }), output: statusSchema },
  status: {
    permission: 'read',
    input: z.object({ resource: resource.optional() }),
    output: statusSchema,
  },
  /** The rollouts that ended since `sinceMs` (milliseconds since the epoch) on any member, oldest first. */
  history: {
    permission: 'read',
    input: z.object({ sinceMs: z.number() }),
    output: z.object({ kind: kindNamesSchema, entries: z.array(historyEntrySchema) }),
  },
} as const;
