import { pause } from '@tserf/agent/experimental';
import { askMembers, type HandlerContext, type InventoryNode } from '@tserf/agent/plugin';
import { inspectionProtocol } from './inspection.js';
import { isServiceOf } from './processes.js';
import type { Privacy } from './readers.js';

/** A few nodes are enough, and all nodes of a large cluster may be asking at once. */
const askedLimit = 8;

/** How long a node that has just joined waits to learn what the others run. */
const inventoryWait = { tries: 12, pauseMs: 250 };

/** Asks other nodes that run an app for its privacy. Silent ones are left out. */
export async function askPrivacy(context: HandlerContext, app: string): Promise<Privacy[]> {
  const names = (await otherNodes(context))
    .filter(({ services }) => services.some((each) => each.version && isServiceOf(app, each)))
    .map(({ name }) => name);
  const options = { timeoutMs: 3_000, signal: context.signal };
  const ask = (nodes: readonly string[]) =>
    context.ask(inspectionProtocol.queries.privacy, { app }, { ...options, nodes });
  const { replies } = await askMembers(names.slice(0, askedLimit), ask, { tries: 2 });
  return [...replies.values()].flatMap((reply) => {
    if (reply.status === 'ok') return reply.output ?? [];
    // A version of tserf that lacks the query makes all releases public.
    return reply.code === 'INCOMPATIBLE' ? 'undecided' : [];
  });
}

async function otherNodes({ inventory, self, signal }: HandlerContext): Promise<InventoryNode[]> {
  for (let count = 1; ; count += 1) {
    const nodes = (await inventory()).filter(({ name, isAlive }) => isAlive && name !== self.name);
    // A member that runs Serf never has an entry, so one known member is enough.
    const isKnown = nodes.length === 0 || nodes.some(({ plugins }) => plugins !== undefined);
    if (isKnown || count === inventoryWait.tries) return nodes;
    await pause(inventoryWait.pauseMs, signal);
  }
}
