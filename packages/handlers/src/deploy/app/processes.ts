// How an app's processes appear as services.

import { shortList } from '@tserf/agent/experimental';
import type { InventoryNode } from '@tserf/agent/plugin';
import type { Resource, ResourceHealth } from '@tserf/rollout';
import { mainProcessOf, webProcess } from './names.js';
import type { Layer } from './options.js';
import type { Runtime } from './runtime.js';

/** The service of this node's main process. Without `web`, it must not pass for a web server. */
export function mainServiceOf(app: string, { processes = [] }: Layer): string {
  const main = mainProcessOf(processes);
  return main === webProcess ? app : `${app}.${main}`;
}

/** Returns the checks of all running processes but the main one, by service name. */
export function companionsOf(
  app: string,
  { run = {} }: Layer,
  runtime: Runtime,
): ReadonlyMap<string, ResourceHealth> {
  const names = Object.keys(run);
  const companions = new Map<string, ResourceHealth>();
  for (const name of names.filter((each) => each !== mainProcessOf(names))) {
    const health = runtime.processHealth?.(name);
    if (health !== undefined) companions.set(`${app}.${name}`, health);
  }
  return companions;
}

/** Maps the service of each process but `web` to its app. */
export function serviceOwnersOf(
  apps: ReadonlyMap<string, Pick<Resource, 'service' | 'companions'>>,
): ReadonlyMap<string, string> {
  const owners = new Map<string, string>();
  for (const [app, { service = app, companions }] of apps)
    for (const name of [service, ...(companions?.keys() ?? [])])
      if (name !== app) owners.set(name, app);
  return owners;
}

/** Warns about a worker that would look in vain for what the web servers have stored. */
export function separatedData({ processes, shared = [] }: Layer): string | undefined {
  if (processes === undefined || processes.includes(webProcess) || shared.length === 0)
    return undefined;
  return `its processes don't see what other nodes write to ${shortList(shared, 3)}, unless you have mounted a network file system there`;
}

/**
 * Returns the nodes on which an app is configured, including those that run only its workers.
 *
 * @param version Selects only those that run it.
 */
export function nodesWithApp(
  nodes: readonly InventoryNode[],
  app: string,
  version?: string,
): InventoryNode[] {
  return nodes.filter(({ services }) =>
    services
      .filter((service) => version === undefined || service.version === version)
      .some((service) => isServiceOf(app, service)),
  );
}

/** Names don't tell: `shop.worker` may be a process of `shop`, or another node's app. */
export function isServiceOf(
  app: string,
  { name, owner = name }: InventoryNode['services'][number],
): boolean {
  return owner === app;
}
