import { askMembers, type Received } from '@tserf/client';
import type { OperatorsReport } from '@tserf/signing';
import { noOperatorsResponse, operatorsQuery, parseOperatorsReport } from '@tserf/signing';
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

/** A node of the inventory. Only tserf agents have `plugins`. */
interface ListedNode {
  readonly name: string;
  readonly plugins?: readonly string[] | undefined;
}

/**
 * Queries all alive and failed members for their operators. The result is sorted by name.
 *
 * @param readInventory Tells a hung agent from a member that has no agent and doesn't say so. Both
 *   ack the query without responding.
 */
export async function askAllOperators(
  client: RpcClient,
  readInventory: (client: RpcClient) => Promise<readonly ListedNode[]>,
): Promise<readonly NodeReport[]> {
  const members = await client.members();
  const agentless = new Set(members.flatMap(({ name, hasNoAgent }) => (hasNoAgent ? name : [])));
  const names = sortedByName(members)
    .filter(({ status }) => status === 'alive' || status === 'failed')
    .map(({ name }) => name);
  const acked = new Set<string>();
  async function* ask() {
    const options = { early: true, requestAck: true, timeoutMs: 5_000 };
    for await (const update of await client.query(operatorsQuery, undefined, options)) {
      if (update.type === 'response') yield update;
      else acked.add(update.from);
    }
  }
  const { replies, silent } = await askMembers(names, ask, { tries: 1, isBroadcast: true });
  const listed = silent.some((name) => acked.has(name) && !agentless.has(name))
    ? await readInventory(client)
    : [];
  const agents = new Set(listed.flatMap(({ name, plugins }) => (plugins ? name : [])));
  return names.map((node) => {
    if (agentless.has(node)) return { node };
    const reply = replies.get(node);
    if (reply !== undefined) return { node, ...read(reply) };
    return acked.has(node) && !agents.has(node) ? { node } : { node, problem: 'no response' };
  });
}

function read({ text }: Received): Omit<NodeReport, 'node'> {
  if (text === noOperatorsResponse) return {};
  const report = parseOperatorsReport(text);
  return report === undefined ? { problem: unreadableReport } : { report };
}
