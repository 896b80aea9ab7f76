import { z } from '@tserf/agent/plugin';
import { historyEntrySchema } from './messages.js';
import { specSchema } from './spec.js';

/** Where a node stands in a rollout. */
export const nodeStates = [
  /** It has not been told to fetch and check the version. */
  'new',
  'preparing',
  'waiting',
  'working',
  'done',
  /** An updated canary is checked once more before the others follow. */
  'checking',
  /** It already had the version. */
  'unchanged',
  /** It is back on its previous version. */
  'failed',
  'undoing',
  'undone',
  'undo failed',
  /** It does not take part: it did not answer, or does not accept the resource. */
  'absent',
] as const;

export type NodeState = (typeof nodeStates)[number];

const { action, result } = historyEntrySchema.shape;

/** A rollout as its coordinator sees it. Times are milliseconds since the epoch. */
export const progressSchema = z.object({
  id: z.string(),
  resource: z.string(),
  action,
  version: z.string(),
  by: z.string(),
  coordinator: z.string(),
  beganMs: z.number(),
  endedMs: z.number().optional(),
  /** Missing until the coordinator holds the leases. */
  spec: specSchema.extend({ text: z.string() }).optional(),
  /** In the order in which they are updated. */
  nodes: z.array(
    z.object({
      name: z.string(),
      state: z.enum(nodeStates),
      /** What the node is doing, such as `fetching 40 %`. */
      phase: z.string(),
      reason: z.string().optional(),
      /** The last lines that a failed command or service printed. */
      output: z.string().optional(),
    }),
  ),
  /** Targets that are down. They reconcile when they return. */
  away: z.array(z.string()),
  /** A live target has refused the spec, so it will not reconcile later. */
  isRefused: z.boolean().optional(),
  /** Missing while the rollout runs. */
  end: z.object({ result, reason: z.string().optional() }).optional(),
});

export type Progress = Readonly<z.output<typeof progressSchema>>;
