import { z } from '@tserf/agent/plugin';

/** The fields that a signed command with the action `exec` adds. */
export const termsSchema = z.object({
  /** A line for the shell. */
  commandLine: z.string(),
  timeoutMs: z.number().positive().optional(),
  /** An Ed25519 public key, in base64url, that the command line has made for this order. */
  ticketKey: z.string(),
});

export type ExecTerms = z.infer<typeof termsSchema>;

/** The command line sends this to each node until the command has ended. It may be lost or repeated. */
export const requestSchema = z.object({
  /**
   * The name of the node, signed with `ticketKey`, in base64url. All receivers know the order, but each knows only its own ticket. So they
   * cannot start, read or stop the command on other nodes.
   */
  ticket: z.string().max(100),
  /** The signed order, until the node has answered once. */
  order: z.string().optional(),
  /** How many bytes of the output have arrived. The node forgets them. */
  offset: z.int().nonnegative(),
  /** `wait` asks for no output, because the reader is slow. */
  action: z.enum(['read', 'wait', 'stop']),
});

export type ExecRequest = z.infer<typeof requestSchema>;

export interface ExecEnd {
  readonly result: 'succeeded' | 'failed' | 'refused';
  readonly reason?: string | undefined;
}

export interface ExecAnswer {
  /** The next bytes behind `offset`, in base64. */
  readonly output: string;
  /** Comes with the last bytes. */
  readonly end?: ExecEnd | undefined;
}
