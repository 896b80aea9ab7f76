import { defineProtocol, z } from '@tserf/agent/plugin';
import { sha256Schema, specSchema } from '@tserf/rollout/protocol';
import { claimedKeysSchema, claimSchema, publicKeySchema } from '../../shared/secrets/claims.js';

/**
 * Maximum number of nodes in one grant. The limit has to allow for the previous grant's keys, which
 * the spec also contains.
 */
export const grantLimit = 100;

/** The content of a secret's spec. */
export const secretContentSchema = z.union([
  z.strictObject({
    /**
     * The manifest of a single file, which holds the value, encrypted for its recipients and bound
     * to the resource.
     */
    manifest: sha256Schema,
    /** Hints that identify the recipients' keys. */
    secretFor: z.string(),
  }),
  z.strictObject({ isUnset: z.literal(true) }),
]);

/**
 * The content of a grant's spec. These keys may read the secrets that the app had when the grant
 * was signed.
 */
export const grantContentSchema = z.strictObject({
  keys: z.array(publicKeySchema).max(grantLimit),
});

const { resource, version } = specSchema.shape;

const secretSummarySchema = z.object({
  name: z.string(),
  /** Derived from the ciphertext, so it reveals nothing about the value. */
  version,
  /** The verified signer, if there is one. */
  by: z.string(),
  atMs: z.number(),
});

export type SecretSummary = Readonly<z.output<typeof secretSummarySchema>>;

/** The calls that secrets add to the common rollout protocol. */
export const secretsProtocol = defineProtocol({
  plugin: 'deploy',
  requests: {
    /** The public key of this node. */
    secretKey: { permission: 'read', input: z.object({}), output: z.string() },
    /** The keys of the live members that have the app. */
    secretKeys: {
      permission: 'plugin',
      input: z.object({ app: resource }),
      output: claimedKeysSchema,
    },
    /** The secrets of an app in this agent's desired state, by name. */
    secrets: {
      permission: 'read',
      input: z.object({ app: resource }),
      output: z.array(secretSummarySchema),
    },
  },
  queries: {
    /** Returns this node's key, or null if it does not have the app. */
    claimSecretKey: {
      permission: 'member',
      input: z.object({ app: resource }),
      output: claimSchema.nullable(),
    },
    /**
     * Returns a secret's file key, encrypted for `key`, in base64. Returns null if the node doesn't
     * have the file key, or if no grant covers `key`.
     */
    fileKey: {
      permission: 'member',
      input: z.object({ resource, manifest: sha256Schema, key: publicKeySchema }),
      output: z.base64().max(2_000).nullable(),
    },
  },
});
