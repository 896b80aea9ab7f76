import { defineProtocol, z } from '@tserf/agent/plugin';
import type { Subject } from '@tserf/signing';
import { pollReplySchema, pollSchema } from '../../shared/sessions/protocol.js';
import { appNameSchema } from '../app/names.js';
import { kind } from '../protocol.js';

const requestSchema = z.object({ app: appNameSchema, deletesData: z.boolean() });

export type RemovalRequest = z.output<typeof requestSchema>;

/**
 * A key that may deploy an app may also remove it. Deleting its data needs the role
 * `delete-data.APP@tserf`.
 */
export function removalSubject({ app, deletesData }: RemovalRequest): Subject {
  return { action: deletesData ? 'delete-data' : kind.action, resource: app };
}

/** Distinguishes a removal from other commands signed with the role `deploy.APP@tserf`. */
export const termsSchema = z.object({ verb: z.literal('remove') });

export type RemovalTerms = z.output<typeof termsSchema>;

/** The JSON output of a successful session, which is a `Removal`. */
export const removalSchema = z.object({
  keptData: z.string().optional(),
  mayStillRun: z.boolean().optional(),
});

export const removalProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    /**
     * Polls a session. The query is not declared as `signed`, because one signature covers many
     * polls.
     */
    remove: {
      permission: 'plugin',
      input: pollSchema.extend(requestSchema.shape),
      output: pollReplySchema,
    },
  },
});
