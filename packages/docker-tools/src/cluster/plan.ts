import { OperationError } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { type Cluster, type ClusterNode, labels } from '../inventory/find.js';
import {
  type ClusterSettings,
  checkCluster,
  checkSettings,
  differences,
  nodeName,
  sharedName,
} from '../inventory/settings.js';
import { checkSubnet, findNetwork } from '../network/networks.js';
import { hasSecrets } from './secrets.js';

/** The desired state of a cluster. */
export interface DesiredCluster {
  readonly name: string;
  /** The number of nodes. */
  readonly nodes: number;
  readonly settings: ClusterSettings;
  /** The resources that already exist and will be kept. */
  readonly existing: Cluster | undefined;
}

/** What has to be created or started to reach the desired state. */
export interface Plan {
  readonly needsNetwork: boolean;
  readonly needsVolume: boolean;
  /** The indices of the nodes without a container. */
  readonly missing: readonly number[];
  /** The nodes whose containers have to be started. */
  readonly stopped: readonly ClusterNode[];
}

/**
 * Determines what is missing and checks for conflicts, without changing anything. Rejects with
 * `OperationError` or the engine's error.
 */
export async function planCluster(docker: Engine, desired: DesiredCluster): Promise<Plan> {
  const { name, nodes, settings, existing } = desired;
  checkCluster(name, nodes);
  checkSettings(settings);
  if (existing !== undefined) checkSame(existing, nodes, settings);
  const indices = Array.from({ length: nodes }, (_, at) => at + 1);
  const missing = indices.filter((index) => !existing?.nodes.some((node) => node.index === index));
  const names = missing.map((index) => nodeName(name, settings, index));
  await checkNames(docker, name, names);
  const { network, subnet } = settings;
  const needsNetwork = network === undefined && existing?.network === undefined;
  if (network !== undefined) await checkNetwork(docker, network);
  if (needsNetwork && subnet !== undefined) {
    // Ignore the cluster's own network, which is removed first if the cluster is recreated.
    await checkSubnet(docker, subnet, sharedName(name));
    checkRoom(subnet, nodes);
  }
  const needsVolume = hasSecrets(settings) && existing?.volume === undefined;
  if (needsVolume) await checkVolume(docker, name);
  const stopped = existing?.nodes.filter(({ state }) => state !== 'running') ?? [];
  return { needsNetwork, needsVolume, missing, stopped };
}

function checkSame({ name, nodes, settings }: Cluster, desired: number, next: ClusterSettings) {
  if (nodes.length > desired) {
    throw new OperationError('CONFLICT', `${name} has ${nodes.length} nodes, not ${desired}`, {
      remedy: `tserf docker cluster scale ${name} -n=${desired}`,
    });
  }
  const changes = settings === undefined ? [] : differences(next, settings);
  if (changes.length === 0) return;
  throw new OperationError('CONFLICT', `${name} has different settings: ${changes.join('; ')}`, {
    remedy: 'add -recreate to replace the cluster, or choose another name',
  });
}

/** Checks that no unrelated container uses one of the node names. */
async function checkNames(docker: Engine, cluster: string, names: readonly string[]) {
  if (names.length === 0) return;
  for (const { Names, Labels } of await docker.listContainers({ all: true })) {
    const taken = names.find((name) => Names.includes(`/${name}`));
    if (taken === undefined || Labels[labels.cluster] === cluster) continue;
    throw new OperationError('CONFLICT', `the name ${taken} is in use by another container`, {
      remedy: 'choose another name for the cluster, or another prefix for its nodes',
    });
  }
}

/** Checks for an unrelated volume with the same name, which the engine would silently reuse. */
async function checkVolume(docker: Engine, cluster: string): Promise<void> {
  const name = sharedName(cluster);
  const { Volumes: volumes } = await docker.listVolumes();
  const found = volumes.find((volume) => volume.Name === name);
  if (found === undefined || found.Labels?.[labels.cluster] === cluster) return;
  throw new OperationError('CONFLICT', `the volume ${name} was not created by tserf`, {
    remedy: 'choose another name for the cluster',
  });
}

/**
 * Checks that the network provides name resolution and allows inter-container traffic, which agents
 * need to find each other.
 */
async function checkNetwork(docker: Engine, name: string): Promise<void> {
  const network = await findNetwork(docker, name);
  if (network === undefined) {
    throw new OperationError('NOT_FOUND', `no network "${name}"`, {
      remedy: 'omit -network to create a dedicated network',
    });
  }
  if (['bridge', 'host', 'none'].includes(network.name)) {
    throw new OperationError('INVALID', `container names do not resolve in the network "${name}"`, {
      remedy: 'create a network for the cluster, or omit -network',
    });
  }
  if (!network.allowsTraffic) {
    throw new OperationError(
      'CONFLICT',
      `${name} blocks traffic between its containers (icc is off)`,
      {
        remedy: 'gossip needs that traffic, so choose another network',
      },
    );
  }
}

/** Each subnet reserves its network, gateway and broadcast addresses. */
const takenAddresses = 3;

/**
 * Checks that the subnet has enough addresses. The engine would only fail after some of the
 * containers had been created.
 */
function checkRoom(subnet: string, nodes: number): void {
  const room = Math.max(0, 2 ** (32 - Number(subnet.split('/')[1])) - takenAddresses);
  if (room >= nodes) return;
  const text = `${subnet} is too small: it has room for ${room} of ${nodes} nodes`;
  throw new OperationError('CONFLICT', text, { remedy: 'choose a larger subnet' });
}
