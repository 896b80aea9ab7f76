import { defineProtocol, z } from '@tserf/agent/plugin';
import {
  type Auxiliaries,
  commonSpecSchema,
  sha256Schema,
  signedSchema,
} from '@tserf/rollout/protocol';
import { keysProtocol, publicKeySchema } from '../../shared/secrets/claims.js';
import {
  appOf,
  grantResourceOf,
  listNames,
  nameProblem,
  secretAction,
  secretsLimit,
} from './names.js';

/**
 * Maximum number of nodes in one grant. The limit has to allow for the previous grant's keys, which
 * the spec also contains.
 */
export const grantLimit = 100;

const nameSchema = z.string().refine((name) => nameProblem(name) === undefined);

/** What one command changes. */
const editSchema = z.object({
  /** For each secret that the command sets, the `digestOf` its encrypted file. */
  set: z.record(nameSchema, z.string()),
  unset: z.array(nameSchema),
  /** Hints that identify the keys for which these files are encrypted. */
  secretFor: z.string(),
});

/**
 * The content of the spec for an app's secrets. See `manifest.ts` for its files. There is no
 * manifest once the last secret has been unset.
 */
export const secretsContentSchema = editSchema
  .extend({ manifest: sha256Schema.optional() })
  .strict();

/** Describes changes for the history and for events. */
export const secretAuxiliaries: Auxiliaries = {
  command: secretAction,
  describe({ resource, content }) {
    const app = appOf(resource);
    if (resource === grantResourceOf(app)) return `grant ${app}`;
    const { set = {}, unset = [] } = editSchema.safeParse(content).data ?? {};
    return `${unset.length > 0 ? 'unset' : 'set'} ${app} ${listNames([...Object.keys(set), ...unset])}`;
  },
  // A new node needs a grant of its own.
  isOnlyForCurrentNodes: (resource) => resource === grantResourceOf(appOf(resource)),
};

/**
 * The content of a grant's spec. These keys may read the secrets that the app had when the grant
 * was signed.
 */
export const grantContentSchema = z.strictObject({
  keys: z.array(publicKeySchema).max(grantLimit),
});

const { resource, atMs } = commonSpecSchema.shape;

const secretSummarySchema = z.object({
  name: z.string(),
  /** The verified signer, if there is one. */
  by: z.string(),
  atMs,
  /** Why a node that lacks this secret would reject it. */
  refusal: z.string().optional(),
});

export type SecretSummary = Readonly<z.output<typeof secretSummarySchema>>;

const baseSchema = z.object({
  /** The newest committed spec, if there is one. */
  spec: signedSchema.optional(),
  /** The files of its manifest. */
  files: z
    .array(z.object({ path: z.string(), size: z.int(), sha256: z.array(sha256Schema).readonly() }))
    .max(2 * secretsLimit),
});

/** The version that a command builds on, as an untrusted agent reports it. */
export type Base = Readonly<z.output<typeof baseSchema>>;

const keys = keysProtocol('deploy');

/** The calls that secrets add to the common rollout protocol. */
export const secretsProtocol = defineProtocol({
  plugin: 'deploy',
  requests: {
    ...keys.requests,
    /** The secrets of an app in this agent's desired state, sorted by name. */
    secrets: {
      permission: 'read',
      input: z.object({ app: resource }),
      output: baseSchema.extend({ secrets: z.array(secretSummarySchema) }),
    },
  },
  queries: {
    ...keys.queries,
    /** Whether only the hooks of an app get its secrets on this node. */
    isForHooks: { permission: 'plugin', input: z.object({ app: resource }), output: z.boolean() },
    /** See `confirmation.ts`. Returns null if this node knows a newer spec. */
    confirmSecrets: {
      permission: 'plugin',
      input: z.object({
        app: resource,
        base: z.object({ id: z.string().regex(/^[\da-f]{40}$/), atMs }).optional(),
        challenge: z.base64().max(2_000),
      }),
      output: z.string().max(100).nullable(),
    },
    /**
     * Returns a secret's file key, encrypted for `key`, in base64. Returns null if the node doesn't
     * have the file key, or if no grant covers `key`.
     */
    fileKey: {
      permission: 'member',
      input: z.object({ app: resource, digest: z.string().max(64), key: publicKeySchema }),
      output: z.base64().max(2_000).nullable(),
    },
  },
});
