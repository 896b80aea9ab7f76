import { defineProtocol, z } from '@tserf/agent/plugin';
import { appNameSchema } from './names.js';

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
    /** Describes the app's variables and secrets that have no effect on this node, if any. */
    overridden: {
      permission: 'plugin',
      input: z.object({ app: appNameSchema }),
      output: z.string().nullable(),
    },
  },
});
