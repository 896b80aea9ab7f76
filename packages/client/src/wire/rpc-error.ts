export const callErrorCodes = [
  'NO_PLUGIN',
  'INVALID_INPUT',
  'REFUSED',
  'BUSY',
  'FAILED',
  'INVALID_REPLY',
] as const;

/**
 * Why a declared request or query did not succeed.
 *
 * - `NO_PLUGIN`: the plugin does not run on that node, or does not declare this call.
 * - `INVALID_INPUT`: the input is too large or does not match its schema.
 * - `REFUSED`: the signature was not accepted, or the plugin declined.
 * - `BUSY`: too many calls are waiting; this one was not started.
 * - `FAILED`: the plugin threw an error or timed out.
 * - `INVALID_REPLY`: the reply does not match its schema.
 */
export type CallErrorCode = (typeof callErrorCodes)[number];

export type RpcErrorCode =
  | CallErrorCode
  /** The connection failed; `cause` is the error of Node.js, if there is one. */
  | 'CONNECT_FAILED'
  /** The connection ended before the reply (`client closed`) or within it (`EOF`). */
  | 'CLOSED'
  | 'TIMEOUT'
  /** The agent runs Serf, so it cannot send a declared query. */
  | 'UNSUPPORTED'
  /** The agent refused the request. The message is the agent's. */
  | 'REFUSED'
  /** The other side does not speak this protocol. `cause` has the details. Serf's message is `client closed`. */
  | 'PROTOCOL';

/** A request to an agent failed. */
export class RpcError extends Error {
  override readonly name: string = 'RpcError';
  readonly code: RpcErrorCode;

  constructor(code: RpcErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/**
 * A declared request or query did not succeed. A plugin can throw one to choose the code of its reply. Unless that is `FAILED`, the
 * agent neither logs nor counts it as a failure of the plugin.
 *
 * @example
 * throw new CallError('REFUSED', `there is no volume '${volume}'`);
 */
export class CallError extends RpcError {
  override readonly name = 'CallError';
  declare readonly code: CallErrorCode;

  constructor(code: CallErrorCode, message: string, options?: ErrorOptions) {
    super(code, message, options);
  }
}

export const clientClosed = () => new RpcError('CLOSED', 'client closed');
