import { byCodePoint, memberSelector } from '@tserf/agent/plugin';
import {
  CommandError,
  findTargets,
  memberAsker,
  type Patterns,
  type RpcClient,
} from '@tserf/command';
import { appNameSchema } from '../app/options.js';
import { placementProtocol } from './protocol.js';

/** The nodes that have an app. All lists are sorted. */
export interface AppNodes {
  /** The nodes that have the app in their configuration. */
  readonly configured: readonly string[];
  /** The nodes where the app was deployed but has since been deleted from the configuration. */
  readonly orphaned: readonly string[];
  /** The members that have the app, or may have it, but did not respond. */
  readonly unreachable: readonly UnreachableNode[];
}

interface UnreachableNode {
  readonly name: string;
  readonly hasLeft: boolean;
  readonly reason: string;
}

/**
 * Asks the members that `to` selects whether they have an app.
 *
 * @throws {CommandError} If the name is invalid, or no live member is selected.
 */
export async function findAppNodes(
  client: RpcClient,
  app: string,
  to: Patterns,
): Promise<AppNodes> {
  const [issue] = appNameSchema.safeParse(app).error?.issues ?? [];
  if (issue !== undefined) throw new CommandError(`the app's name ${issue.message}`);
  await findTargets(client, to);
  const members = (await client.members()).filter(await memberSelector(to));
  const ask = memberAsker(client, placementProtocol.queries.placement);
  const replies = await Promise.all(
    members
      .toSorted((one, other) => byCodePoint(one.name, other.name))
      .map(async ({ name, status }) => {
        const reply = status === 'alive' ? await ask(name, { app }) : undefined;
        const lacksPlugin = reply?.status === 'error' && reply.code === 'NO_PLUGIN';
        const placement = reply?.status === 'ok' ? reply.output : undefined;
        return { name, status, placement, hasResponded: lacksPlugin || placement !== undefined };
      }),
  );
  const namesWith = (status: string) =>
    replies.flatMap(({ name, placement }) => (placement?.status === status ? name : []));
  const peerLists = replies.flatMap(({ placement }) =>
    placement?.status === 'configured' && placement.peers !== undefined ? [placement.peers] : [],
  );
  const peers = new Set(peerLists.flat());
  const unreachable = replies
    .filter(
      ({ name, hasResponded }) => !hasResponded && (peerLists.length === 0 || peers.has(name)),
    )
    .map(({ name, status }) => ({
      name,
      hasLeft: status === 'left',
      reason: status === 'alive' ? 'no response' : 'the node is down',
    }));
  return { configured: namesWith('configured'), orphaned: namesWith('orphaned'), unreachable };
}
