import type { Received } from '@tserf/client';
import type { OperatorsReport } from '@tserf/signing';
import { operatorsQuery, parseOperatorsReport } from '@tserf/signing';
import type { RpcClient } from '../connection/rpc-client.js';
import { sortedByName } from '../output/order.js';

export const unreadableReport =
  'invalid response (is the node running a different version of tserf?)';

/**
 * A member's report on its operators. If both `report` and `problem` are absent, the member has no
 * `operators` setting.
 */
export interface NodeReport {
  readonly node: string;
  readonly report?: OperatorsReport;
  readonly problem?: string;
}

/** Queries all alive and failed members for their operators. The result is sorted by name. */
export async function askAllOperators(client: RpcClient): Promise<readonly NodeReport[]> {
  const members = sortedByName(await client.members());
  const answers = new Map<string, Omit<NodeReport, 'node'>>();
  const options = { early: true, requestAck: true, timeoutMs: 5_000 };
  for await (const update of await client.query(operatorsQuery, undefined, options)) {
    if (update.type === 'response') answers.set(update.from, read(update));
    else if (!answers.has(update.from)) answers.set(update.from, {});
  }
  return members
    .filter(({ status }) => status === 'alive' || status === 'failed')
    .map(({ name: node }) => ({ node, ...(answers.get(node) ?? { problem: 'no response' }) }));
}

function read({ text }: Received): Omit<NodeReport, 'node'> {
  const report = parseOperatorsReport(text);
  return report === undefined ? { problem: unreadableReport } : { report };
}
