/** The kinds of expected failure, by what the caller can do about them. */
export type TserfErrorCode =
  /** The input is malformed or not supported. Correct it. */
  | 'INVALID'
  /** The input exceeds a limit. Send less, or select fewer nodes. */
  | 'TOO_LARGE'
  /** The app, version, content or node does not exist. Correct the name, or provide it. */
  | 'NOT_FOUND'
  /** A signature, a role or the receiver's rules don't allow this. Retrying won't help. */
  | 'DENIED'
  /** The current state is not what the command assumed. Review it before trying again. */
  | 'CONFLICT'
  /** Other work is in progress. Retry when it has finished. */
  | 'BUSY'
  /** A member or server did not respond, or the connection was lost. Retry later. */
  | 'UNREACHABLE'
  /** The node's options, tags, files or permissions don't fit the task. Correct them there. */
  | 'MISCONFIGURED'
  /** Stored or transferred data is corrupt or incomplete. Send it again. */
  | 'DAMAGED'
  /** A command, a server or the operating system reported a failure. The message says which. */
  | 'FAILED';

/**
 * An expected failure in a plugin. The message is for the operator, and the code is for programs.
 * Read the code with `errorCode`, because an error from `runJob` keeps its code but not its class.
 *
 * @example
 * ```ts
 * throw new TserfError('NOT_FOUND', 'this node has no volume named uploads');
 * ```
 */
export class TserfError extends Error {
  override readonly name: string = 'TserfError';
  readonly code: TserfErrorCode;

  constructor(code: TserfErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
