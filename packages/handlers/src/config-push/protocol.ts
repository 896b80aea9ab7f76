import { defineProtocol, z } from '@tserf/agent/plugin';
import { defineRolloutKind, specSchema } from '@tserf/rollout/protocol';
import { claimedKeysSchema, claimSchema } from '../shared/secrets/claims.js';

/** The resource is the path of a file, of several files, or of a directory: see `Destination`. */
export const kind = defineRolloutKind({ plugin: 'config-push', command: 'push', noun: 'file' });

/** The action for the files that say who the operators are. */
export const adminAction = 'admin';

const { resource, to } = specSchema.shape;

/** What secrets need, in addition to the protocol of all rollouts. */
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
    /** Null if the node does not accept the path. */
    claim: {
      permission: 'member',
      input: z.object({ path: resource }),
      output: claimSchema.nullable(),
    },
  },
});
