import { createHash } from 'node:crypto';
import { defineProtocol, z } from '@tserf/agent/plugin';
import { pollReplySchema, pollSchema } from '../shared/sessions/protocol.js';

/** The subject of signed `tserf exec` commands, which require the role `exec@tserf`. */
export const subject = { action: 'exec', resource: '' } as const;

/** The extra fields of a signed `exec` command. */
export const termsSchema = z.object({
  /**
   * A shell command line, or an executable and its arguments. The latter stays an array because
   * only the node knows its shell's quoting rules.
   */
  commandLine: z.union([z.string(), z.array(z.string()).min(1)]),
  timeoutMs: z.number().positive().optional(),
  /**
   * The digest of the standard input (see `digestOf`). The input itself is attached to the polls
   * that carry the signed command.
   */
  stdinSha256: z.string().optional(),
  /** An Ed25519 public key, in base64url, that the CLI generated for this command. */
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
    /**
     * Polls a session. The query is not declared as `signed`, because one signature covers many
     * polls.
     */
    poll: { permission: 'plugin', input: pollSchema, output: pollReplySchema },
  },
});
