import { defineProtocol, z } from '@tserf/agent/plugin';
import { appNameSchema, nameSchema } from '../app/options.js';

export const digestSchema = z.string().regex(/^sha256:[0-9a-f]{64}$/);

/** The content of a container's spec. The same digest means the same image on all nodes. */
export const imageContentSchema = z.strictObject({
  digest: digestSchema,
  /**
   * Set if the signer got the digest from an agent. Each target then verifies the digest against
   * the tag in its own registry.
   */
  isFromTag: z.literal(true).optional(),
});

const lookupReplySchema = z.discriminatedUnion('status', [
  z.object({ status: z.literal('found'), digest: digestSchema }),
  /** The lookup is still in progress. Poll again. */
  z.object({ status: z.literal('running') }),
  z.object({ status: z.literal('failed'), reason: z.string().max(1_000) }),
  z.object({ status: z.literal('not-a-container') }),
]);

export type LookupReply = z.output<typeof lookupReplySchema>;

export const containerProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    /**
     * Asks a node to pull a version's tag and report its digest. Poll with the same `id` while the
     * lookup is running.
     */
    lookUpTag: {
      permission: 'member',
      input: z.object({ id: z.string().max(64), app: appNameSchema, version: nameSchema }),
      output: lookupReplySchema,
    },
  },
});
