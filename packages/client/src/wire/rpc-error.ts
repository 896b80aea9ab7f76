export const callErrorCodes = [
  /** The plugin is not running on that node. */
  'NO_PLUGIN',
  /**
   * The node runs another version of tserf or of the plugin, which lacks this call, its protocol
   * version or a field of its input. The call was not started.
   */
  'INCOMPATIBLE',
  /** The input is too large or does not match its schema. */
  'INVALID_INPUT',
  /** The signature was not accepted, or the plugin declined the call. */
  'REFUSED',
  /** Too many calls are waiting, so this one was not started. */
  'BUSY',
  /** The plugin threw an error or timed out, or replied with a code that this version lacks. */
  'FAILED',
  /** The reply does not match its schema. */
  'INVALID_REPLY',
] as const;

/** Why a declared request or query failed. docs/reference/errors.md explains each code. */
export type CallErrorCode = (typeof callErrorCodes)[number];

/** The reason that a request to an agent failed. */
export type RpcErrorCode =
  | CallErrorCode
  /** No agent is listening at the address. `cause` is the Node.js error, if there is one. */
  | 'CONNECT_FAILED'
  /**
   * The connection closed before the reply was complete, so the request may have run. If
   * `Client.connect` fails with this code, check that the port is the RPC port.
   */
  | 'CLOSED'
  /** The agent did not reply in time. */
  | 'TIMEOUT'
  /** The agent runs Serf, which cannot send a declared query. */
  | 'UNSUPPORTED'
  /**
   * The agent refused the request, and the message says why. A key change fails with a `KeyError`,
   * which has a `report`.
   */
  | 'REFUSED'
  /**
   * The server does not speak Serf's RPC protocol. `cause` has the details; the message is Serf's
   * `client closed`.
   */
  | 'PROTOCOL';

/** Thrown when a request to an agent fails. `code` gives the reason. */
export class RpcError extends Error {
  override readonly name: string = 'RpcError';
  readonly code: RpcErrorCode;

  constructor(code: RpcErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/**
 * Thrown when a declared request or query fails. A plugin can throw it to choose the error code of
 * its reply. Unless the code is `FAILED`, the agent neither logs the error nor counts it as a
 * plugin failure.
 *
 * @example
 * ```ts
 * throw new CallError('REFUSED', `unknown volume '${volume}'`);
 * ```
 */
export class CallError extends RpcError {
  override readonly name = 'CallError';
  declare readonly code: CallErrorCode;

  constructor(code: CallErrorCode, message: string, options?: ErrorOptions) {
    super(code, message, options);
  }
}

export const clientClosed = () => new RpcError('CLOSED', 'client closed');
