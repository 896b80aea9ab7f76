import { defineProtocol, z } from '@tserf/agent/plugin';
import { defineRolloutKind, specSchema } from '@tserf/rollout/protocol';

/** The resource is the path of a file, of several files, or of a directory: see `Destination`. */
export const kind = defineRolloutKind({ plugin: 'config-push', command: 'push', noun: 'file' });

/** The action for the files that say who the operators are. */
export const adminAction = 'admin';

const { resource, to } = specSchema.shape;

/** What a member says about its key for secrets. Nothing in it is proven. */
const claimSchema = z.object({
  key: z.string().regex(/^age1\w{58}$/),
  /** Signatures by the SSH host keys of the machine, and their certificates, in base64. */
  proof: z
    .array(z.string())
    .max(6)
    // Enough for three signatures and three certificates, with large RSA keys.
    .refine((proof) => proof.join('').length <= 12_000, 'is too long')
    .readonly(),
});

const claimedKeysSchema = z.object({
  cluster: z.string(),
  claims: z.array(claimSchema.extend({ node: z.string() })),
});

export type ClaimedKeys = z.output<typeof claimedKeysSchema>;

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
