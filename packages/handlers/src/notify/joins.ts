import type { HandlerContext } from '@tserf/agent/plugin';
import { joinNotice, type Notice } from './alerts/notices.js';

const everyMs = 1_000;

/**
 * Reports each node when it first appears in the status, until the handler stops. Offline nodes
 * stay in the status, so a node that comes back is not reported as a join.
 */
export function watchJoins(
  { status, supervise }: Pick<HandlerContext, 'status' | 'supervise'>,
  add: (notice: Notice) => void,
): Promise<void> {
  let known: ReadonlySet<string> | undefined;
  async function compare(): Promise<void> {
    const { nodes } = await status();
    const joined = nodes.filter(({ name, isAlive }) => isAlive && known?.has(name) === false);
    // When this node joins a cluster, all the others appear to join, so don't report them.
    const isNewcomer = known?.size === 1 && joined.length > 1;
    if (!isNewcomer) for (const { name } of joined) add(joinNotice(name));
    known = new Set(nodes.map(({ name }) => name));
  }
  return supervise('watching for joins', compare, { wait: everyMs });
}
