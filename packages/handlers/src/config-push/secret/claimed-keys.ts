import type { HandlerContext } from '@tserf/agent/plugin';
import { memberSelector, onlyTserf } from '@tserf/core/internal';
import type { Order } from '../../rollout/order.js';

/** The payload is a path. The answer is the public key of the node, or `-` if it does not accept the path. */
export const keyQuery = '_serf_tserf_config-push-key';

/** Nodes without the plugin never answer. The others may have to make their key first. */
const timeoutMs = 10_000;

/** What the members say about their keys. Nothing in it is proven. */
export interface ClaimedKeys {
  readonly cluster: string;
  readonly claims: readonly { readonly node: string; readonly key: string }[];
}

/** Asks the living members that `to` selects. */
export async function askForKeys(
  { members, operators, query }: HandlerContext,
  { item, to }: Pick<Order, 'item' | 'to'>,
): Promise<ClaimedKeys> {
  const isSelected = await memberSelector(to);
  const filterNodes = members()
    .filter((member) => member.status === 'alive' && isSelected(member))
    .map(({ name }) => name);
  const claims = [];
  if (filterNodes.length > 0) {
    const options = { filterNodes, filterTags: onlyTserf, isDirect: true, timeoutMs };
    for await (const { from, text } of (await query(keyQuery, item, options)).responses())
      if (/^age1\w{58}$/.test(text)) claims.push({ node: from, key: text });
  }
  return { cluster: operators?.policy.cluster ?? '', claims };
}
