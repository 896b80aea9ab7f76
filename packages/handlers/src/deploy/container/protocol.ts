import { defineProtocol, z } from '@tserf/agent/plugin';
import { appNameSchema, nameSchema } from '../app/options.js';

export const digestSchema = z.string().regex(/^sha256:[0-9a-f]{64}$/);

/** The content of a container's spec. The same digest means the same image on all nodes. */
export const imageContentSchema = z.strictObject({
  digest: digestSchema,
  /** The signer took the digest from an agent, so each target compares it with the tag in its own registry. */
  isFromTag: z.literal(true).optional(),
});

const lookupReplySchema = z.discriminatedUnion('status', [
  z.object({ status: z.literal('found'), digest: digestSchema }),
  /** Ask again. */
  z.object({ status: z.literal('running') }),
  z.object({ status: z.literal('failed'), reason: z.string().max(1_000) }),
  z.object({ status: z.literal('not-a-container') }),
]);

export type LookupReply = z.output<typeof lookupReplySchema>;

export const containerProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    /** Has a node download the tag of a version, to learn its digest. Repeat it with the same `id` while it is running. */
    lookUpTag: {
      permission: 'member',
      input: z.object({ id: z.string().max(64), app: appNameSchema, version: nameSchema }),
      output: lookupReplySchema,
    },
  },
});
