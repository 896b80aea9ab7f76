import { existsSync } from 'node:fs';
import { errorCode } from '@tserf/core/internal';
import type { Connect, RpcTarget } from '../connection/rpc-client.js';
import type { Io } from '../output/io.js';
import { type RememberedCluster, readRememberedCluster } from '../ssh/remembered-cluster.js';

/** The service's runtime directory, which also exists while its agent is stopped. */
const serviceDir = '/run/tserf';

/**
 * The choice of each command, by its environment. It is made only once, so that a command that
 * reconnects while its local agent restarts doesn't continue in another cluster.
 */
const choices = new WeakMap<Io['env'], RememberedCluster | undefined>();

/**
 * Decides whether a command uses the remembered cluster, and resolves to that cluster if it does.
 * It is the last resort: an address from a flag or a variable comes first, then a local agent.
 */
export async function chooseCluster(
  target: RpcTarget,
  env: Io['env'],
  connect: Connect,
): Promise<RememberedCluster | undefined> {
  if (target.address !== undefined || choices.has(env)) return undefined;
  const remembered = readRememberedCluster(env);
  if (remembered === undefined) return undefined;
  choices.set(env, (await hasLocalAgent(target, connect)) ? undefined : remembered);
  return choices.get(env);
}

/** Makes the rest of a command use the server that it has reached, for example to reconnect. */
export function chooseServer(env: Io['env'], cluster: RememberedCluster): void {
  choices.set(env, cluster);
}

/** Returns the cluster that `chooseCluster` has chosen, if any. */
export function chosenCluster(env: Io['env']): RememberedCluster | undefined {
  return choices.get(env);
}

/** Whether this machine has an agent at the default address, even one that refuses this user. */
export async function hasLocalAgent(target: RpcTarget, connect: Connect): Promise<boolean> {
  if (existsSync(serviceDir)) return true;
  try {
    await (await connect({ ...target, address: undefined, authKey: '' })).close();
    return true;
  } catch (error) {
    return errorCode(error) !== 'CONNECT_FAILED';
  }
}
