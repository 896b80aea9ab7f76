import { createHash } from 'node:crypto';
import { defineProtocol, z } from '@tserf/agent/plugin';
import { pollReplySchema, pollSchema } from '../shared/sessions/protocol.js';

/** What the signed commands of `tserf exec` are about. They need the role `exec@tserf`. */
export const subject = { action: 'exec', resource: '' } as const;

/** The fields that a signed command with the action `exec` adds. */
export const termsSchema = z.object({
  /** A line for the node's shell, or an executable and its arguments. Only the node knows how its shell quotes those. */
  commandLine: z.union([z.string(), z.array(z.string()).min(1)]),
  timeoutMs: z.number().positive().optional(),
  /** `digestOf` the standard input, which is attached to the polls that carry the signed command. */
  stdinSha256: z.string().optional(),
  /** An Ed25519 public key, in base64url, that the CLI has generated for this command. */
  ticketKey: z.string(),
});

export type ExecTerms = z.output<typeof termsSchema>;

/** The SHA-256 of a command's standard input in hex; undefined if it is empty. */
export function digestOf(stdin: Uint8Array): string | undefined {
  return stdin.length === 0 ? undefined : createHash('sha256').update(stdin).digest('hex');
}

export const protocol = defineProtocol({
  plugin: 'exec',
  queries: {
    /** Polls a session. It is not declared as `signed`, because one signature covers many polls. */
    poll: { permission: 'plugin', input: pollSchema, output: pollReplySchema },
  },
});
