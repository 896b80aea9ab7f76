// How a rollout proceeds. See docs/internals/protocol/rollouts.md, "Order of the steps".

import { z } from '@tserf/agent/plugin';

export const planSchema = z.object({
  /** How many nodes must be healthy on the new version before the others start. */
  canary: z.int().nonnegative('must be 0 or more'),
  /**
   * Maximum number of nodes out of service at the same time, as a number or a percentage of the
   * targets.
   */
  batch: z
    .string()
    .regex(/^[1-9]\d{0,5}%?$/, 'must be a number of nodes or a percentage: 3 or 25%'),
  /** The number of failed nodes that the rollout tolerates. */
  maxFailures: z.union([z.int().nonnegative('must be 0 or more'), z.literal('unlimited')]),
  /** Whether the operator expects some targets to reject the spec. They don't count as failed then. */
  allowRejections: z.boolean().optional(),
  /** Whether a step may take down the last serving node of a service. */
  allowDowntime: z.boolean().optional(),
  /**
   * If set, the rollout pauses after its canaries, and is canceled unless it is promoted within
   * this time.
   */
  pauseMs: z.int().positive('must be greater than 0').optional(),
});

/** How a rollout proceeds: canaries, batch size, tolerated failures and an optional pause. */
export type Plan = Readonly<z.output<typeof planSchema>>;

/** Like `planSchema`, with a placeholder for each part that a newer version has changed. */
export const tolerantPlanSchema = z.looseObject({}).transform((plan): Plan => {
  const readable = Object.entries(planSchema.shape).flatMap(([name, schema]) =>
    name in plan && schema.safeParse(plan[name]).success ? [[name, plan[name]]] : [],
  );
  return { canary: 0, batch: '1', maxFailures: 0, ...Object.fromEntries(readable) };
});

/** Resolves a plan's `batch` to a number of nodes, which is at least one. */
export function batchSize({ batch }: Pick<Plan, 'batch'>, targetCount: number): number {
  const number = Number.parseInt(batch, 10);
  return Math.max(1, batch.endsWith('%') ? Math.ceil((number / 100) * targetCount) : number);
}

/** The number of failed nodes that a plan tolerates, which may be infinite. */
export function failureLimit({ maxFailures }: Plan): number {
  return maxFailures === 'unlimited' ? Number.POSITIVE_INFINITY : maxFailures;
}
