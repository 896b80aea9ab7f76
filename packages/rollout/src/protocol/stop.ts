// See docs/internals/protocol/rollouts.md, "Stops and starts".

import { z } from '@tserf/agent/plugin';
import { nameSchema, reasonSchema } from './limits.js';

export const expectedStopsSchema = z.array(
  z.object({
    name: nameSchema,
    /** Why the node can't carry out the stop, if the client knows that already. */
    obstacle: reasonSchema.optional(),
  }),
);

/** The nodes that a stop must account for, even if they don't report the resource. */
export type ExpectedStops = Readonly<z.output<typeof expectedStopsSchema>>;

export const stopOutcomeSchema = z.array(
  z.object({
    name: z.string(),
    /** Why the node may still run the resource. Omitted if it has stopped. */
    reason: z.string().optional(),
  }),
);

/** What has become of a stop on each node, sorted by name. */
export type StopOutcome = z.output<typeof stopOutcomeSchema>;
