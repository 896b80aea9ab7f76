import { defineProtocol, z } from '@tserf/agent/plugin';
import { defineRolloutKind, specSchema } from '@tserf/rollout/protocol';
import { claimedKeysSchema, claimSchema } from '../shared/secrets/claims.js';

/** The resource is the path of a file, of several files, or of a directory: see `Destination`. */
export const kind = defineRolloutKind({ plugin: 'config-push', command: 'push', noun: 'file' });

/** The signed action required to change `operators` and `revoked_keys`. */
export const adminAction = 'admin';

const { resource, to } = specSchema.shape;

/** The calls that this plugin adds to the common rollout protocol to support secrets. */
export const protocol = defineProtocol({
  plugin: kind.plugin,
  requests: {
    /** The public key of this node. */
    key: { permission: 'read', input: z.object({}), output: z.string() },
    /** The keys of the live members that `to` selects and that accept the path. */
    keys: {
      permission: 'plugin',
      input: z.object({ path: resource, to }),
      output: claimedKeysSchema,
    },
  },
  queries: {
    /** Returns this node's key, or null if it does not accept the path. */
    claim: {
      permission: 'member',
      input: z.object({ path: resource }),
      output: claimSchema.nullable(),
    },
  },
});
