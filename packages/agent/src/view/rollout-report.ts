import { appNodeSchema, rolloutSchema, specSchema } from '@tserf/client/http';
import * as z from 'zod';

const itemSchema = z.object({
  name: appNodeSchema.shape.name,
  /** Missing if this node neither has the resource nor should have it. */
  here: appNodeSchema.omit({ name: true }).optional(),
  spec: specSchema.optional(),
  /** The last one that this node has coordinated. */
  rollout: rolloutSchema.optional(),
});

export const rolloutReportSchema = z.object({
  items: z.array(itemSchema).max(1_000),
  /** The newest entry in the history of this node. */
  lastEnded: z.string().max(64).optional(),
});

/** What the plugins `deploy` and `config-push` answer to the message `view`. The agent that asks need not have them. */
export type RolloutReport = z.output<typeof rolloutReportSchema>;
