// The checks of the commands that stop, start or remove an app on all of its nodes.

import { shortList } from '@tserf/agent/experimental';
import { askMembers, outputsOf } from '@tserf/agent/plugin';
import { CommandError, type RpcClient, showValue } from '@tserf/command';
import { askNodeStatuses, resourceHint } from '@tserf/rollout/commands';
import { type AppNodes, findAppNodes } from '../app/find-nodes.js';
import { inspectionProtocol } from '../app/inspection.js';
import { kind } from '../protocol.js';
import { secretsResourceOf } from '../secrets/names.js';

/** @throws {CommandError} If no node that responds has the app in its configuration. */
export async function requireAppNodes(client: RpcClient, app: string): Promise<AppNodes> {
  const nodes = await findAppNodes(client, app, {});
  if (nodes.configured.length > 0) return nodes;
  throw new CommandError(absenceText(app, nodes) + (await resourceHint(client, kind, app)));
}

/** @throws {CommandError} If hooks run the app on any of its nodes. */
export async function refuseUnlessStoppable(
  client: RpcClient,
  app: string,
  { configured }: AppNodes,
): Promise<void> {
  const { canStop } = inspectionProtocol.queries;
  const ask = (nodes: readonly string[]) =>
    client.ask(canStop, { app }, { nodes, timeoutMs: 3_000 });
  const { outputs } = outputsOf(await askMembers(configured, ask, { tries: 3 }));
  const withHooks = configured.filter((name) => outputs.get(name) === false);
  if (withHooks.length === 0) return;
  throw new CommandError(
    showValue(
      `${app} has the option 'dir' on ${shortList(withHooks, 3)}, so tserf only installs its files, and doesn't know its processes: stop and start the service that runs them, for example with systemctl`,
    ),
  );
}

export async function refuseDuringRollout(client: RpcClient, app: string): Promise<void> {
  for (const resource of [app, secretsResourceOf(app)]) {
    const nodes = await askNodeStatuses(client, kind, resource);
    const rollout = nodes.find(({ leasedTo }) => leasedTo)?.leasedTo;
    if (rollout !== undefined)
      throw new CommandError(
        `a rollout of ${resource} is running, coordinated by ${rollout.coordinator}: wait for it to finish, or run "tserf deploy cancel ${resource}"`,
      );
  }
}

function absenceText(app: string, { orphaned, unreachable }: AppNodes): string {
  if (orphaned.length > 0) return `${orphaned.join(', ')}: ${orphanText(app)}`;
  const silent = unreachable.map(({ name }) => name).join(', ');
  if (silent === '') return `no node has an app '${app}'`;
  return `no node that responds has an app '${app}' (no response from ${silent}): repeat the command when one that has it is back`;
}

/**
 * Explains that the app's entry is missing from a node's configuration. Without the entry, the node
 * doesn't know where the app is installed, and doesn't let operators act on the app.
 */
export function orphanText(app: string): string {
  return `${app} is still installed, but is no longer in the 'apps' option: restore its entry, run "tserf reload" on that node, and rerun this command`;
}
