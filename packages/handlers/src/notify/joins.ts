import { type HandlerContext, pause } from '@tserf/agent/plugin';
import { joinNotice, type Notice } from './alerts/notices.js';

const everyMs = 1_000;

/** Reports each node that is new in the status, until the handler stops. Nodes that are only away stay in the status. */
export async function watchJoins(
  { status, signal }: Pick<HandlerContext, 'status' | 'signal'>,
  add: (notice: Notice) => void,
): Promise<void> {
  let known: ReadonlySet<string> | undefined;
  for (; !signal.aborted; await pause(everyMs, signal)) {
    const nodes = (await status().catch(() => undefined))?.nodes;
    if (nodes === undefined) continue;
    const joined = nodes.filter(({ name, isAlive }) => isAlive && known?.has(name) === false);
    // To a node that joins a cluster, all others seem to join.
    const isNewcomer = known?.size === 1 && joined.length > 1;
    if (!isNewcomer) for (const { name } of joined) add(joinNotice(name));
    known = new Set(nodes.map(({ name }) => name));
  }
}
