import { defineProtocol, z } from '@tserf/agent/plugin';
import { appNameSchema } from '../app/options.js';

const placementSchema = z.discriminatedUnion('status', [
  z.object({
    status: z.literal('configured'),
    /**
     * The other members that have run the app, live or not. Absent if the node's list is
     * incomplete.
     */
    peers: z.array(z.string().max(1_024)).max(1_024).readonly().optional(),
  }),
  /** The app was deployed to this node and never removed, but is no longer in the `apps` option. */
  z.object({ status: z.literal('orphaned') }),
  z.object({ status: z.literal('absent') }),
]);

export type Placement = z.output<typeof placementSchema>;

export const placementProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    /** Whether a node has an app. */
    placement: {
      permission: 'read',
      input: z.object({ app: appNameSchema }),
      output: placementSchema,
    },
  },
});
