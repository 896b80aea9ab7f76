// `tserf run` is a session that the CLI polls with requests, so its data never passes through
// another member. A poll carries standard input as its attachment. The session's output is a
// sequence of frames: see `frames.ts`.

import { defineProtocol, z } from '@tserf/agent/plugin';
import type { Subject } from '@tserf/signing';
import { pollReplySchema, pollSchema } from '../../shared/sessions/protocol.js';
import { appNameSchema, processNameSchema } from '../app/names.js';

/** Running a command as an app needs the role `run.APP@tserf`. */
export function runSubject(app: string): Subject {
  return { action: 'run', resource: app };
}

/** The most input in one poll, and the most output in one reply. */
export const pageBytes = 1_024 ** 2;

/** Both sides give up after this time without contact, even if the connection is still open. */
export const silenceLimitMs = 60_000;

export const terminalTypeSchema = z.string().regex(/^[\w.+-]{1,64}$/);

const wordSchema = z.string().refine((word) => !word.includes('\0'));

/** The extra fields of a signed `run` command. */
export const termsSchema = z.object({
  node: z.string(),
  /** An executable and its arguments, or one of the app's jobs. */
  commandLine: z.union([
    z.tuple([wordSchema.min(1)], wordSchema),
    z.object({ job: processNameSchema }),
  ]),
  /** The value of `TERM`, if the command gets a terminal. */
  terminal: terminalTypeSchema.optional(),
});

export type RunTerms = z.output<typeof termsSchema>;

const cellsSchema = z.int().min(1).max(0xffff);

const consolePollSchema = pollSchema.extend({
  app: appNameSchema,
  /** Whether standard input ends after the attached bytes. */
  endsInput: z.boolean().optional(),
  size: z.object({ rows: cellsSchema, columns: cellsSchema }).optional(),
});

export type ConsolePoll = z.output<typeof consolePollSchema>;

const consoleReplySchema = pollReplySchema.extend({
  /** Whether the next poll may carry input. */
  wantsInput: z.boolean(),
});

export type ConsoleReply = z.output<typeof consoleReplySchema>;

export const consoleProtocol = defineProtocol({
  plugin: 'deploy',
  requests: {
    /** The request is not declared as `signed`, because one signature covers many polls. */
    run: { permission: 'plugin', input: consolePollSchema, output: consoleReplySchema },
  },
});
