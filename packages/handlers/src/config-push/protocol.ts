import { defineProtocol, z } from '@tserf/agent/plugin';
import { commonSpecSchema, defineRolloutKind } from '@tserf/rollout/protocol';
import { keysProtocol } from '../shared/secrets/claims.js';
import { pushLimits } from './file-content.js';

/** The resource is the path of a file, of several files, or of a directory: see `Destination`. */
export const kind = defineRolloutKind({ plugin: 'config-push', command: 'push', noun: 'file' });

/** The signed action required to change `operators` and `revoked_keys`. */
export const adminAction = 'admin';

const pushedModesSchema = z
  .object({
    /** When the push was signed. */
    atMs: z.int(),
    /** Names are relative to the resource's directory. Undefined if the manifest is not at hand. */
    files: z
      .array(z.object({ name: z.string(), mode: z.int().min(0).max(0o777) }))
      .max(pushLimits.maxEntries)
      .optional(),
  })
  .nullable();

/** The modes that a resource's last push has given to new files, or null if there was none. */
export type PushedModes = z.output<typeof pushedModesSchema>;

const keys = keysProtocol(kind.plugin);
const push = commonSpecSchema.pick({ resource: true, to: true });

const surveySchema = z.object({
  last: pushedModesSchema,
  /** Whether a member that was asked is too old to limit the readers of a file that it replaces. */
  hasOlderNodes: z.boolean(),
});

export type ModesSurvey = z.output<typeof surveySchema>;

/** The calls that this plugin adds to the common rollout protocol, for secrets and modes. */
export const protocol = defineProtocol({
  plugin: kind.plugin,
  requests: {
    ...keys.requests,
    pushedModes: { permission: 'plugin', input: push, output: surveySchema },
  },
  queries: {
    ...keys.queries,
    pushedModes: { permission: 'member', input: push, output: pushedModesSchema },
  },
});
