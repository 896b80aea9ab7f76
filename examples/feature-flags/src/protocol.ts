// Definitions shared by the plugin and its commands.
import { defineProtocol, z } from '@tserf/agent/plugin';
import { defineRolloutKind } from '@tserf/rollout/protocol';

/** Strictly validated, because any member can choose a name and it becomes a file name. */
export const flagName = z.string().regex(/^[a-z][a-z\d-]{0,49}$/, 'must look like new-checkout');

/** The percentage of users who get a feature. */
export const flagSchema = z.object({ percent: z.int().min(0).max(100) });

/** `tserf flag NAME PERCENT` needs the role `flag.NAME@tserf`. */
export const kind = defineRolloutKind({
  plugin: 'flags',
  command: 'flag',
  noun: 'flag',
  content: flagSchema,
});

export const protocol = defineProtocol({
  plugin: 'flags',
  queries: {
    // This has a separate role, `kill-flag.NAME@tserf`, so that an on-call engineer can turn a
    // feature off but not on.
    kill: {
      permission: 'plugin',
      input: z.object({ flag: flagName }),
      output: z.object({ previousPercent: z.int() }),
      signed: { action: 'kill-flag', resource: (input) => input.flag },
    },
  },
});
