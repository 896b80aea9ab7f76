import type { KeyReport } from './records.js';

export type RpcErrorCode =
  /** The connection failed; `cause` is the error of Node.js, if there is one. */
  | 'CONNECT_FAILED'
  /** The connection ended before the reply (`client closed`) or within it (`EOF`). */
  | 'CLOSED'
  | 'TIMEOUT'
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

/** Some nodes did not change or list their keys. */
export class KeyError extends RpcError {
  override readonly name = 'KeyError';
  /** The messages of the nodes, and how many succeeded. */
  readonly report: KeyReport;

  constructor(message: string, report: KeyReport) {
    super('REFUSED', message);
    this.report = report;
  }
}

export const clientClosed = () => new RpcError('CLOSED', 'client closed');
