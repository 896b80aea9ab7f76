import { z } from 'zod';
import type { ItemState } from './messages.js';
import { orderSchema } from './order.js';

const { item, to, by, plan, version } = orderSchema.shape;

/** The fields of a command that orders a new version. Each kind of item adds its own ones. */
export const orderCommandShape = { type: z.literal('order'), item, to, by, plan, version };

export type OrderCommand = Readonly<z.output<z.ZodObject<typeof orderCommandShape>>>;

/** What the command line asks a plugin of its agent, as JSON, besides orders. */
export const commandSchemas = [
  z.object({ type: z.literal('rollback'), item, by, plan }),
  /** Gives the order of a rollout that has failed once more. */
  z.object({ type: z.literal('restart'), item, by, rollout: z.string(), coordinator: z.string() }),
  /** The last rollout of an item that this agent coordinated. */
  z.object({ type: z.literal('progress'), item }),
  z.object({ type: z.literal('status'), item: item.optional() }),
  z.object({ type: z.literal('unlock'), item }),
  z.object({ type: z.literal('forget'), item, by }),
  z.object({ type: z.literal('history'), sinceMs: z.number() }),
] as const;

export type RolloutCommand = Readonly<z.output<(typeof commandSchemas)[number]>>;

/** The answer to `status`, sorted by name. */
export type StatusReport = readonly {
  readonly item: string;
  readonly nodes: readonly (Omit<ItemState, 'item'> & { readonly name: string })[];
}[];
