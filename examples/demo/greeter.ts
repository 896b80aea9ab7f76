import { defineHandler, z } from '@tserf/agent/plugin';

/** Responds to `tserf query hello`. Edit it while the demo is running. */
export default defineHandler({
  name: 'greeter',
  options: z.strictObject({ greeting: z.string() }),
  onQuery(_query, { options, members }) {
    const alive = members().filter(({ status }) => status === 'alive');
    return `${options.greeting}! I see ${alive.length} live members.`;
  },
});
