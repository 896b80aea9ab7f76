import { RpcError } from '../wire/rpc-error.js';
import type { KeyReport } from './records.js';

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
