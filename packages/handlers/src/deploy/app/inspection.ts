import { defineProtocol, z } from '@tserf/agent/plugin';
import { appNameSchema } from './names.js';
import { processUsageSchema } from './process-usage.js';
import { privacySchema } from './readers.js';

/** How long a node waits for systemd or Docker to report on its processes. */
export const usageLimitMs = 5_000;

export const inspectionProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    /**
     * What the inventory cannot say about a node: whether a service is one of its apps, and whether
     * an app is `orphaned`, which means still installed but no longer in the `apps` option.
     */
    inspectApp: {
      permission: 'read',
      input: z.object({ app: appNameSchema }),
      output: z.enum(['configured', 'orphaned', 'absent']),
    },
    /** Whether tserf runs the app's processes on this node, rather than the app's hooks. */
    canStop: { permission: 'read', input: z.object({ app: appNameSchema }), output: z.boolean() },
    /** Whether this node has nothing to run unless the app's releases have a definition. */
    needsDefinition: {
      permission: 'read',
      input: z.object({ app: appNameSchema }),
      output: z.boolean(),
    },
    /** The processes of one resource, or of all apps. They are null if they can't be measured. */
    processes: {
      permission: 'read',
      input: z.object({ app: z.string().max(200).optional() }),
      output: z
        .array(
          z.object({
            app: appNameSchema,
            processes: z.array(processUsageSchema).max(100).nullable(),
          }),
        )
        .max(1_000),
    },
    /** The privacy that the app was started with, for a node that is about to install it. */
    privacy: {
      permission: 'read',
      input: z.object({ app: appNameSchema }),
      output: privacySchema.nullable(),
    },
    /** Describes the secrets that the app has had on this node, if the cluster has no record of them. */
    lostSecrets: {
      permission: 'read',
      input: z.object({ app: appNameSchema }),
      output: z.string().nullable(),
    },
    /** Describes the app's variables and secrets that have no effect on this node, if any. */
    overridden: {
      permission: 'plugin',
      input: z.object({ app: appNameSchema }),
      output: z.string().nullable(),
    },
  },
});
