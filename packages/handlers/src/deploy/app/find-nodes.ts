import { memberSelector, readInventory } from '@tserf/agent/experimental';
import { askMembers, nodesWithPlugin, outputsOf } from '@tserf/agent/plugin';
import { CommandError, findTargets, type RpcClient } from '@tserf/command';
import type { Patterns } from '@tserf/command/experimental';
import { inspectionProtocol } from './inspection.js';
import { appNameSchema } from './names.js';
import { nodesWithApp } from './processes.js';

/** The nodes that have an app. All lists are sorted. */
export interface AppNodes {
  /** The nodes that have the app in their configuration. */
  readonly configured: readonly string[];
  /** The nodes where the app was deployed but has since been deleted from the configuration. */
  readonly orphaned: readonly string[];
  /** The nodes that have the app according to the inventory, but are down or did not respond. */
  readonly unreachable: readonly UnreachableNode[];
}

interface UnreachableNode {
  readonly name: string;
  readonly reason: string;
  readonly isIncompatible?: boolean;
}

/**
 * Finds an app's nodes among those that `to` selects.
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
  const { plugin, queries } = inspectionProtocol;
  const isSelected = await memberSelector(to);
  const tags = new Map((await client.members()).map((member) => [member.name, member.tags]));
  const selected = (await readInventory(client)).filter(({ name }) =>
    isSelected({ name, tags: tags.get(name) ?? {} }),
  );
  const listed = nodesWithApp(nodesWithPlugin(selected, plugin), app);
  const listedNames = new Set(listed.map(({ name }) => name));
  // The others are asked too, because they may have an orphan, or an entry that is still on its way.
  const replies = await askMembers(
    selected.flatMap(({ name, isAlive }) => (isAlive ? name : [])),
    (nodes) => client.ask(queries.inspectApp, { app }, { nodes, timeoutMs: 3_000 }),
    { tries: (name) => (listedNames.has(name) ? 3 : 1) },
  );
  const { outputs, unknown } = outputsOf(replies);
  const namesWith = (wanted: string) =>
    [...outputs].flatMap(([name, output]) => (output === wanted ? name : []));
  const unreachable = listed.flatMap(({ name, isAlive }) => {
    const reason = isAlive ? unknown.get(name) : 'the node is down';
    const reply = replies.replies.get(name);
    if (reason === undefined) return [];
    const isIncompatible = reply?.status === 'error' && reply.code === 'INCOMPATIBLE';
    return { name, reason, ...(isIncompatible && { isIncompatible }) };
  });
  return { configured: namesWith('configured'), orphaned: namesWith('orphaned'), unreachable };
}
