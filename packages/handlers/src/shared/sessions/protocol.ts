// A session is work that one signed command starts on a node, such as `tserf exec`. The CLI polls
// it until it has finished.

import { openEnum, z } from '@tserf/agent/plugin';

/** Starts, reads or stops a session. Polls may be lost or duplicated. */
export const pollSchema = z.object({
  /**
   * The node's name, signed with the command's `ticketKey`, in base64url. Every target sees the
   * signed command, but only its own ticket, so no target can start, read or stop the session on
   * another node.
   */
  ticket: z.string().max(100),
  /** Included in every poll until the node's first reply. */
  signedCommand: z.string().optional(),
  /** How many bytes of output the CLI has received. The node can discard those. */
  offset: z.int().nonnegative(),
  /** `wait` keeps the session alive without fetching output, because the reader is slow. */
  action: z.enum(['read', 'wait', 'stop']),
  /** Asks the session that this poll starts to keep standard error apart. */
  separatesErrors: z.boolean().optional(),
});

export type Poll = z.output<typeof pollSchema>;

const endSchema = z.object({
  result: openEnum(['succeeded', 'failed', 'refused'], 'failed'),
  reason: z.string().optional(),
  /** That of a command that has failed by itself. */
  exitStatus: z.int().optional(),
});

export type SessionEnd = z.output<typeof endSchema>;

/**
 * The reply to a poll. The output that follows the poll's `offset` is sent as an attachment, and
 * `end` is set in the reply that carries the last bytes.
 */
export const pollReplySchema = z.object({
  end: endSchema.optional(),
  /** How many bytes at the end of the attachment are standard error, if that is kept apart. */
  errorBytes: z.int().nonnegative().optional(),
});

export type PollReply = z.output<typeof pollReplySchema>;

/** A node stops a session, and the CLI gives up on a node, after this time without contact. */
export const silenceLimitMs = 15_000;
