import { RpcError } from '../wire/rpc-error.js';
import type { KeyReport } from './records.js';

/** Thrown when a keyring operation fails on one or more nodes. */
export class KeyError extends RpcError {
  override readonly name = 'KeyError';
  /** Each node's message, and the numbers of responses and errors. */
  readonly report: KeyReport;

  constructor(message: string, report: KeyReport) {
    super('REFUSED', message);
    this.report = report;
  }
}
