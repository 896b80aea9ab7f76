import { OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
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

/** A cluster that somebody wants. */
export interface Wanted {
  readonly name: string;
  /** How many. */
  readonly nodes: number;
  readonly settings: ClusterSettings;
  /** What will be there already. */
  readonly existing: Cluster | undefined;
}

/** What has to be created for it. */
export interface Plan {
  readonly needsNetwork: boolean;
  readonly needsVolume: boolean;
  /** The indices of the nodes without a container. */
  readonly missing: readonly number[];
  /** The nodes whose containers have to be started. */
  readonly stopped: readonly ClusterNode[];
}

/** Finds out what is missing, and what would be in the way. Changes nothing. Rejects with `OperationError` or the engine's error. */
export async function planCluster(docker: Docker, wanted: Wanted): Promise<Plan> {
  const { name, nodes, settings, existing } = wanted;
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
    // If the cluster is created anew, its old network is gone by then.
    await checkSubnet(docker, subnet, sharedName(name));
    checkRoom(subnet, nodes);
  }
  const needsVolume = hasSecrets(settings) && existing?.volume === undefined;
  if (needsVolume) await checkVolume(docker, name);
  const stopped = existing?.nodes.filter(({ state }) => state !== 'running') ?? [];
  return { needsNetwork, needsVolume, missing, stopped };
}

function checkSame({ name, nodes, settings }: Cluster, wanted: number, next: ClusterSettings) {
  if (nodes.length > wanted) {
    throw new OperationError('CONFLICT', `${name} has ${nodes.length} nodes, not ${wanted}`, {
      remedy: `tserf docker cluster scale ${name} -n=${wanted}`,
    });
  }
  const changes = settings === undefined ? [] : differences(next, settings);
  if (changes.length === 0) return;
  throw new OperationError('CONFLICT', `${name} has other settings: ${changes.join('; ')}`, {
    remedy: 'add -recreate to make it anew, or choose another name',
  });
}

/** Containers of others can have the names that the nodes need. */
async function checkNames(docker: Docker, cluster: string, names: readonly string[]) {
  if (names.length === 0) return;
  for (const { Names, Labels } of await docker.listContainers({ all: true })) {
    const taken = names.find((name) => Names.includes(`/${name}`));
    if (taken === undefined || Labels[labels.cluster] === cluster) continue;
    throw new OperationError('CONFLICT', `another container has the name ${taken}`, {
      remedy: 'choose another name for the cluster, or another prefix for its nodes',
    });
  }
}

/** Asked for a new volume, the engine would return an existing one of this name. */
async function checkVolume(docker: Docker, cluster: string): Promise<void> {
  const name = sharedName(cluster);
  const { Volumes: volumes } = await docker.listVolumes();
  const found = volumes.find((volume) => volume.Name === name);
  if (found === undefined || found.Labels?.[labels.cluster] === cluster) return;
  throw new OperationError('CONFLICT', `tserf has not created the volume ${name}`, {
    remedy: 'choose another name for the cluster',
  });
}

/** Agents find each other by name, and need traffic between the containers. */
async function checkNetwork(docker: Docker, name: string): Promise<void> {
  const network = await findNetwork(docker, name);
  if (network === undefined) {
    throw new OperationError('NOT_FOUND', `no network "${name}"`, {
      remedy: 'without -network, the cluster gets one of its own',
    });
  }
  if (['bridge', 'host', 'none'].includes(network.name)) {
    throw new OperationError('INVALID', `containers have no names in the network "${name}"`, {
      remedy: 'make one for the cluster, or leave out -network',
    });
  }
  if (!network.allowsTraffic) {
    throw new OperationError('CONFLICT', `${name} keeps its containers apart (icc is off)`, {
      remedy: 'gossip needs traffic between containers: choose another network',
    });
  }
}

/** Three addresses of each subnet are taken: its own, that of the bridge, and the broadcast address. */
const takenAddresses = 3;

/** The engine notices only after it has begun. */
function checkRoom(subnet: string, nodes: number): void {
  const room = Math.max(0, 2 ** (32 - Number(subnet.split('/')[1])) - takenAddresses);
  if (room >= nodes) return;
  const text = `${subnet} is too small: it has room for ${room} of ${nodes} nodes`;
  throw new OperationError('CONFLICT', text, { remedy: 'choose a larger subnet' });
}
