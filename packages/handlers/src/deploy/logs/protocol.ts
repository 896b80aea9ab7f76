import { defineProtocol, z } from '@tserf/agent/plugin';
import type { Subject } from '@tserf/signing';
import { pollReplySchema, pollSchema } from '../../shared/sessions/protocol.js';
import { appNameSchema } from '../app/options.js';

/** Reading an app's output needs the role `logs.APP@tserf`. */
export function logsSubject(app: string): Subject {
  return { action: 'logs', resource: app };
}

/** Maximum number of earlier lines from one node. */
export const linesLimit = 10_000;

/** A longer line is cut. In characters. */
export const lineLimit = 16_384;

/** The fields that a signed command with the action `logs` adds. */
export const termsSchema = z.object({
  lines: z.int().min(0).max(linesLimit),
  follows: z.boolean(),
});

export type LogsTerms = z.output<typeof termsSchema>;

/** The output of a session has one of these on each line, as JSON. */
export const recordSchema = z.union([
  z.object({ atMs: z.number().optional(), text: z.string().max(lineLimit + 1) }),
  /** So many lines were left out here, because the reader was too slow. */
  z.object({ dropped: z.int().positive() }),
]);

export type LogRecord = z.output<typeof recordSchema>;

export const logsProtocol = defineProtocol({
  plugin: 'deploy',
  queries: {
    /** Polls a session. It is not declared as `signed`, because one signature covers many polls. */
    logs: {
      permission: 'plugin',
      input: pollSchema.extend({ app: appNameSchema }),
      output: pollReplySchema,
    },
  },
});
