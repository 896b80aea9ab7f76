import { z } from '@tserf/agent/plugin';
import type { ItemState } from './messages.js';
import { orderSchema, ordersLimit } from './spec.js';

const { resource, to, by, plan, version } = orderSchema.shape;

/** Changes nothing, and answers with the drafts of the orders to be signed. */
const isDraft = z.boolean().optional();

/** The fields of a command that orders a new version. Each kind of resource adds its own ones. */
export const orderCommandShape = {
  type: z.literal('order'),
  resource,
  to,
  by,
  plan,
  version,
  isDraft,
};

export type OrderCommand = Readonly<z.output<z.ZodObject<typeof orderCommandShape>>>;

/** What the command line asks a plugin of its agent, as JSON, besides orders. */
export const commandSchemas = [
  z.object({ type: z.literal('rollback'), resource, by, plan, isDraft }),
  /** Answers with a `SigningRule`, or with null if orders need no signature. */
  z.object({ type: z.literal('signing'), resource }),
  /** One order for a version, or those that end the management of an resource. */
  z.object({ type: z.literal('signed'), orders: z.array(z.string()).max(ordersLimit) }),
  /** Gives the order of a rollout that has failed once more. */
  z.object({
    type: z.literal('restart'),
    resource,
    by,
    rollout: z.string(),
    coordinator: z.string(),
  }),
  /** The last rollout of an resource that this agent coordinated. Not for readers: it has the output of failed steps. */
  z.object({ type: z.literal('progress'), resource }),
  z.object({ type: z.literal('status'), resource: resource.optional() }),
  z.object({ type: z.literal('unlock'), resource }),
  z.object({ type: z.literal('forget'), resource, by, isDraft }),
  z.object({ type: z.literal('history'), sinceMs: z.number() }),
] as const;

export type RolloutCommand = Readonly<z.output<(typeof commandSchemas)[number]>>;

/** How the orders for an resource are signed. */
export interface SigningRule {
  readonly action: string;
  readonly signatures: 'require' | 'log';
}

/** The answer to `status`, sorted by name. */
export type StatusReport = readonly {
  readonly resource: string;
  readonly nodes: readonly (Omit<ItemState, 'resource'> & { readonly name: string })[];
}[];
