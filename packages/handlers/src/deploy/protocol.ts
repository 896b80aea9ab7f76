import { z } from '@tserf/agent/plugin';
import { defineRolloutKind } from '@tserf/rollout/protocol';

export const kind = defineRolloutKind({ plugin: 'deploy', noun: 'app' });

/** The `params` of an update. */
export const paramsSchema = z.object({
  /** Where the coordinator downloads the archive. */
  url: z.url({ protocol: /^https?$/ }).optional(),
});
