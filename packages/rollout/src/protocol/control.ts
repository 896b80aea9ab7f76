import { z } from '@tserf/agent/plugin';
import { idSchema, nameSchema, resourceSchema } from './limits.js';

export const controlVerbs = ['promote', 'cancel', 'unlock'] as const;

/** A command that controls a running rollout. */
export type ControlVerb = (typeof controlVerbs)[number];

/**
 * The fields of a signed command that controls a running rollout. It requires the same role as the
 * rollout's spec.
 */
export const controlSchema = z.object({
  verb: z.enum(controlVerbs),
  resource: resourceSchema,
  rollout: idSchema,
  by: nameSchema,
});

export type Control = Readonly<z.output<typeof controlSchema>>;
