import { joinHostPort, OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import type { Engine } from '../engine/engine.js';
import { unlessNotFound } from '../engine/engine-error.js';
import { type ClusterSettings, networkName, nodeName } from './settings.js';

/** Labels that identify a cluster's resources. Unlabeled resources are never changed or removed. */
export const labels = {
  cluster: 'tserf.cluster',
  index: 'tserf.index',
  node: 'tserf.node',
  settings: 'tserf.settings',
  /** Whether the agent may run without a key: `true` or `false`. */
  trustedNetwork: 'tserf.trusted-network',
  /** The cluster's name, on a volume that records packet loss. */
  packetLoss: 'tserf.packet-loss',
  /** On such a volume, the containers that have rules. */
  lossyContainers: 'tserf.lossy-containers',
  /** The UUID of the call that created the resource. */
  run: 'tserf.run',
  /** Set on images that tserf built, and inherited by their containers. */
  image: 'tserf.image',
} as const;

/** One container of a cluster. */
export interface ClusterNode {
  /** Starts at 1. */
  readonly index: number;
  /** Name of the member and of the container. */
  readonly name: string;
  /** The full 64-digit ID. */
  readonly containerId: string;
  /** The container state, such as `running` or `exited`. */
  readonly state: string;
  /** The address in the cluster's network, or `undefined` if the container isn't running. */
  readonly address: string | undefined;
  readonly published: readonly PublishedPort[];
}

/** A container port that is published on the Docker host. */
export interface PublishedPort {
  /** Where to connect, such as `127.0.0.1:49153`. */
  readonly address: string;
  /** The port inside the container. */
  readonly port: number;
  readonly protocol: string;
}

export interface Cluster {
  readonly name: string;
  /** `undefined` if the cluster has no containers left. */
  readonly settings: ClusterSettings | undefined;
  readonly nodes: readonly ClusterNode[];
  /** The network that was created for the cluster, or `undefined` if it uses an existing one. */
  readonly network: { readonly id: string; readonly name: string } | undefined;
  /** Name of the volume with the cluster's secrets. */
  readonly volume: string | undefined;
  /**
   * Whether its agents may run handlers without a key. That is so only for a cluster that a version
   * without this rule has created, because a running cluster can't turn encryption on.
   */
  readonly isNetworkTrusted: boolean;
}

/** Lists all clusters on the engine, sorted by name. Rejects with `OperationError`. */
export async function listClusters(docker: Engine): Promise<readonly Cluster[]> {
  return find(docker, labels.cluster);
}

/**
 * Looks up a cluster. Returns `undefined` if none of its resources exist. Rejects with
 * `OperationError`.
 */
export async function findCluster(docker: Engine, name: string): Promise<Cluster | undefined> {
  return (await find(docker, `${labels.cluster}=${name}`))[0];
}

/** Looks up a cluster. Rejects with `OperationError` if none of its resources exist. */
export async function requireCluster(docker: Engine, name: string): Promise<Cluster> {
  const cluster = await findCluster(docker, name);
  if (cluster !== undefined) return cluster;
  throw new OperationError('NOT_FOUND', `no cluster "${name}" on ${docker.name}`, {
    remedy: 'tserf docker cluster ls',
  });
}

/**
 * Like `requireCluster`, but also requires a container, whose label holds the cluster's settings.
 */
export async function requireContainers(
  docker: Engine,
  name: string,
): Promise<Cluster & { readonly settings: ClusterSettings }> {
  const { settings, ...cluster } = await requireCluster(docker, name);
  if (settings !== undefined) return { ...cluster, settings };
  throw new OperationError('NOT_FOUND', `${name} has no containers left`, {
    remedy: `remove its remaining resources with: tserf docker cluster down ${name}`,
  });
}

/** Inspects any container by name or ID. Rejects with `OperationError` if it doesn't exist. */
export async function inspectContainer(
  docker: Engine,
  name: string,
): Promise<Docker.ContainerInspectInfo> {
  // Don't send an empty name, which would make the engine list all containers.
  const found = name && (await unlessNotFound(docker.getContainer(name).inspect()));
  if (found) return found;
  const remedy = '"docker ps -a" lists all containers';
  throw new OperationError('NOT_FOUND', `no container "${name}" on ${docker.name}`, { remedy });
}

/**
 * Lists the names of the containers, networks and volumes that one {@link clusterUp} call created.
 * Rejects with `OperationError`.
 */
export async function listCreated(docker: Engine, runId: string): Promise<readonly string[]> {
  const { nodes = [], network, volume } = (await findCreated(docker, runId)) ?? {};
  const names = [...nodes.map(({ name }) => name), network?.name, volume && `volume ${volume}`];
  return names.filter((name) => name !== undefined);
}

/** Looks up the part of a cluster that one `clusterUp` call has created. */
export async function findCreated(docker: Engine, runId: string): Promise<Cluster | undefined> {
  return (await find(docker, `${labels.run}=${runId}`))[0];
}

async function find(docker: Engine, label: string): Promise<readonly Cluster[]> {
  const filters = { label: [label] };
  const [containers, networks, { Volumes: volumes }] = await Promise.all([
    docker.listContainers({ all: true, filters }),
    docker.listNetworks({ filters }),
    docker.listVolumes({ filters }),
  ]);
  const all = [...containers, ...networks, ...(volumes ?? [])].map(
    ({ Labels }) => Labels?.[labels.cluster] ?? '',
  );
  return [...new Set(all)].sort().map((name) => {
    const own = containers.filter(({ Labels }) => Labels[labels.cluster] === name);
    const network = networks.find(({ Labels }) => Labels?.[labels.cluster] === name);
    const settings = settingsOf(own[0]);
    return {
      name,
      settings,
      nodes: own.map((each) => nodeOf(name, settings, each)).sort((a, b) => a.index - b.index),
      network: network && { id: network.Id, name: network.Name },
      volume: volumes?.find(({ Labels }) => Labels?.[labels.cluster] === name)?.Name,
      isNetworkTrusted:
        settings !== undefined &&
        !settings.isEncrypted &&
        own.every(({ Labels }) => Labels[labels.trustedNetwork] !== 'false'),
    };
  });
}

function settingsOf(container: Docker.ContainerInfo | undefined): ClusterSettings | undefined {
  const text = container?.Labels[labels.settings];
  return text === undefined ? undefined : JSON.parse(text);
}

function nodeOf(
  cluster: string,
  settings: ClusterSettings | undefined,
  { Id, State, Labels, NetworkSettings, Ports }: Docker.ContainerInfo,
): ClusterNode {
  const index = Number(Labels[labels.index]);
  const { IPAddress } = NetworkSettings?.Networks?.[networkName(cluster, settings)] ?? {};
  return {
    index,
    name: nodeName(cluster, settings ?? {}, index),
    containerId: Id,
    state: State,
    address: IPAddress || undefined,
    // Docker Desktop may send null instead of an empty list.
    published: publishedOf(Ports ?? []),
  };
}

function publishedOf(ports: readonly Docker.Port[]): readonly PublishedPort[] {
  return ports.flatMap(({ IP, PublicPort, PrivatePort, Type }) =>
    PublicPort === undefined
      ? []
      : [{ address: joinHostPort(IP, PublicPort), port: PrivatePort, protocol: Type }],
  );
}
