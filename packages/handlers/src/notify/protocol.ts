import { defineProtocol, z } from '@tserf/agent/plugin';

export const protocol = defineProtocol({
  plugin: 'notify',
  requests: {
    /** Sends a test message to each channel, for `tserf notify test`. */
    test: {
      permission: 'plugin',
      input: z.object({}),
      output: z.array(z.object({ channel: z.string(), problem: z.string().optional() })),
    },
  },
});
