import { z } from '@tserf/agent/plugin';
import type { ResourceState } from './messages.js';
import { specSchema, specsLimit } from './spec.js';

const { resource, to, by, plan, version } = specSchema.shape;

/** Changes nothing, and answers with the drafts of the specs to be signed. */
const isDraft = z.boolean().optional();

/** The fields of a command that specs a new version. Each kind of resource adds its own ones. */
export const specCommandShape = {
  type: z.literal('spec'),
  resource,
  to,
  by,
  plan,
  version,
  isDraft,
};

export type SpecCommand = Readonly<z.output<z.ZodObject<typeof specCommandShape>>>;

/** What the command line asks a plugin of its agent, as JSON, besides specs. */
export const commandSchemas = [
  z.object({ type: z.literal('rollback'), resource, by, plan, isDraft }),
  /** Answers with a `SigningRule`, or with null if specs need no signature. */
  z.object({ type: z.literal('signing'), resource }),
  /** One spec for a version, or those that end the management of a resource. */
  z.object({ type: z.literal('signed'), specs: z.array(z.string()).max(specsLimit) }),
  /** Gives the spec of a rollout that has failed once more. */
  z.object({
    type: z.literal('restart'),
    resource,
    by,
    rollout: z.string(),
    coordinator: z.string(),
  }),
  /** The last rollout of a resource that this agent coordinated. Not for readers: it has the output of failed steps. */
  z.object({ type: z.literal('progress'), resource }),
  z.object({ type: z.literal('status'), resource: resource.optional() }),
  z.object({ type: z.literal('unlock'), resource }),
  z.object({ type: z.literal('forget'), resource, by, isDraft }),
  z.object({ type: z.literal('history'), sinceMs: z.number() }),
] as const;

export type RolloutCommand = Readonly<z.output<(typeof commandSchemas)[number]>>;

/** How the specs for a resource are signed. */
export interface SigningRule {
  readonly action: string;
  readonly signatures: 'require' | 'log';
}

/** The answer to `status`, sorted by name. */
export type StatusReport = readonly {
  readonly resource: string;
  readonly nodes: readonly (Omit<ResourceState, 'resource'> & { readonly name: string })[];
}[];
