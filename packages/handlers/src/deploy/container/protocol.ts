import { defineProtocol, z } from '@tserf/agent/plugin';
import { appNameSchema, nameSchema } from '../app/names.js';
import { digestSchema } from '../app/release.js';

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
