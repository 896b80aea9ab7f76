import { checkTargetShape, usageSchema } from '@tserf/agent/experimental';
import { defineProtocol, z } from '@tserf/agent/plugin';

/** Maximum duration of a check for another member. */
export const maxCheckMs = 30_000;

export type Usage = z.output<typeof usageSchema>;

/** What a member reports about its machine. */
export const machineSchema = z.object({
  /** The uptime in seconds. */
  uptime: z.number(),
  /** The 1, 5 and 15 minute load averages. */
  load: z.array(z.number()).max(3),
  cores: z.number(),
  memory: usageSchema,
  /** Absent if the disk does not respond. */
  disk: usageSchema.optional(),
  os: z.string().optional(),
  node: z.string().optional(),
  tserf: z.string().optional(),
});

export const protocol = defineProtocol({
  plugin: 'uptime',
  queries: {
    /** Returns the machine's metrics, for `tserf top`. */
    machine: { permission: 'read', input: z.object({}), output: machineSchema },
    /**
     * Checks a service for another member. There is no `command`, because members must not be able
     * to run commands on each other. A request without an address only discovers which members can
     * help.
     */
    check: {
      permission: 'member',
      input: z.strictObject({
        ...checkTargetShape,
        timeout: z.number().min(1).max(maxCheckMs),
        max_response_time: z.number().positive().optional(),
      }),
      output: z.object({
        problem: z.string().max(1_000).optional(),
        warning: z.string().max(1_000).optional(),
        responseMs: z.number().nonnegative().optional(),
      }),
    },
  },
});
