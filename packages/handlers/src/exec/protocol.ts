import { createHash } from 'node:crypto';
import { defineProtocol, z } from '@tserf/agent/plugin';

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

const pollSchema = z.object({
  /**
   * The name of the node, signed with `ticketKey`, in base64url. All targets know the signed command, but each knows only its own ticket.
   * So they cannot start, read or stop the command on other nodes.
   */
  ticket: z.string().max(100),
  /** Sent until the node has replied once. */
  signedCommand: z.string().optional(),
  /** How many bytes of the output have arrived. The node discards them. */
  offset: z.int().nonnegative(),
  /** `wait` asks for no output, because the reader is slow. */
  action: z.enum(['read', 'wait', 'stop']),
});

export type Poll = z.output<typeof pollSchema>;

const endSchema = z.object({
  result: z.enum(['succeeded', 'failed', 'refused']),
  reason: z.string().optional(),
});

export type ExecEnd = z.output<typeof endSchema>;

export const protocol = defineProtocol({
  plugin: 'exec',
  queries: {
    /**
     * Starts, reads or stops a command. The CLI sends it to each target until the command has finished; it may be lost or repeated. The
     * output after `offset` is attached to the reply, and `end` comes with the last bytes.
     *
     * It is not declared as `signed`, because one signature covers many polls. The plugin verifies that itself.
     */
    poll: {
      permission: 'plugin',
      input: pollSchema,
      output: z.object({ end: endSchema.optional() }),
    },
  },
});
