import { defineProtocol, z } from '@tserf/agent/plugin';
import type { Subject } from '@tserf/signing';
import { pollReplySchema, pollSchema } from '../../shared/sessions/protocol.js';
import { appNameSchema, processNameSchema } from '../app/names.js';

/** Reading an app's output needs the role `logs.APP@tserf`. */
export function logsSubject(app: string): Subject {
  return { action: 'logs', resource: app };
}

/** Maximum number of past lines per node. */
export const linesLimit = 10_000;

/** Lines are truncated to this many characters. */
export const lineLimit = 16_384;

/** The extra fields of a signed `logs` command. */
export const termsSchema = z.object({
  lines: z.int().min(0).max(linesLimit),
  follows: z.boolean(),
  process: processNameSchema.optional(),
});

export type LogsTerms = z.output<typeof termsSchema>;

/** Each line of a session's output is one of these records, as JSON. */
export const recordSchema = z.union([
  z.object({
    atMs: z.number().optional(),
    process: processNameSchema.optional(),
    text: z.string().max(lineLimit + 1),
  }),
  /** The number of lines dropped here because the reader was too slow. */
  z.object({ dropped: z.int().positive() }),
]);

export type LogRecord = z.output<typeof recordSchema>;

export const logsProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    /**
     * Polls a session. The query is not declared as `signed`, because one signature covers many
     * polls.
     */
    logs: {
      permission: 'plugin',
      input: pollSchema.extend({ app: appNameSchema }),
      output: pollReplySchema,
    },
  },
});
