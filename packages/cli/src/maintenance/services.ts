import { readInventory, readStatus, warningsQuery } from '@tserf/agent/experimental';
import { isDrained, mayBeDown } from '@tserf/agent/plugin';
import { type Io, printLine, type RpcClient, showValue } from '@tserf/command';
import { pause } from '@tserf/core/internal';

/** A node first finds out whether it is behind, and then catches up. */
const limitMs = { findOut: 12_000, catchUp: 30_000 };
const pollMs = 200;

interface Services {
  /** The services whose desired state the node lacks. */
  readonly behind: string[];
  /** The services that have a release, but are drained or down. */
  readonly notServing: string[];
  readonly isAnyDrained: boolean;
}

/** Gives a node whose maintenance has ended some time to catch up, and reports what is left. */
export async function awaitServices(io: Io, client: RpcClient, node: string): Promise<Services> {
  const beganMs = performance.now();
  let services = await servicesOf(client, node);
  const waitWhile = async (isWaiting: () => boolean, ms: number) => {
    while (isWaiting() && performance.now() - beganMs < ms) {
      await pause(pollMs);
      services = await servicesOf(client, node);
    }
  };
  await waitWhile(() => services.isAnyDrained && services.behind.length === 0, limitMs.findOut);
  if (services.behind.length === 0) return services;
  const names = services.behind.join(', ');
  printLine(io.stderr, `Waiting for ${showValue(node)} to catch up with ${names}`);
  await waitWhile(() => services.isAnyDrained || services.behind.length > 0, limitMs.catchUp);
  return services;
}

/**
 * Returns the messages of a node's `behind` warnings, or none if it does not respond. The node is
 * asked directly, because a message in the status can be 30 seconds old.
 */
export async function whyBehind(client: RpcClient, node: string): Promise<string[]> {
  for await (const reply of client.ask(warningsQuery, {}, { nodes: [node] }))
    if (reply.status === 'ok')
      return reply.output.filter(({ name }) => name === 'behind').map(({ message }) => message);
  return [];
}

/** Returns the apps of a node in maintenance that may get visitors, and that no other node serves. */
export async function appsWithoutSubstitute(client: RpcClient, node: string): Promise<string[]> {
  const { status } = await readStatus(client);
  const { services = [] } = (await readInventory(client)).find(({ name }) => name === node) ?? {};
  const workers = services.filter(({ owner }) => owner !== undefined).map(({ name }) => name);
  return status.services
    .filter(({ name, serving, nodes }) => {
      const own = nodes.find((each) => each.node === node);
      // In maintenance, a node serves only if a pool has kept it.
      if (own?.state === 'serving' || own?.state === 'unchecked') return true;
      // A balancer may not have said so yet.
      return serving === 0 && own?.version !== undefined && !workers.includes(name);
    })
    .map(({ name }) => name);
}

async function servicesOf(client: RpcClient, node: string): Promise<Services> {
  const { services = [] } = (await readInventory(client)).find(({ name }) => name === node) ?? {};
  const { tags = {} } = (await client.members()).find(({ name }) => name === node) ?? {};
  const released = services.filter(({ condition }) => condition !== 'empty');
  return {
    isAnyDrained: released.some(({ name }) => isDrained(tags, name)),
    behind: released.filter(({ isBehind }) => isBehind).map(({ name }) => name),
    notServing: released
      .map(({ name }) => name)
      .filter((name) => isDrained(tags, name) || mayBeDown(tags, name)),
  };
}
