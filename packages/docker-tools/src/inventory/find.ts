import { joinHostPort, OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { statusOf } from '../engine/engine-error.js';
import { type ClusterSettings, networkName, nodeName } from './settings.js';

/** The labels by which clusters are found again. Nothing else is ever changed or removed. */
export const labels = {
  cluster: 'tserf.cluster',
  index: 'tserf.index',
  node: 'tserf.node',
  settings: 'tserf.settings',
  /** On everything that tserf has created: the UUID of the call that did. */
  run: 'tserf.run',
  /** On images that tserf has created. Their containers inherit it. */
  image: 'tserf.image',
} as const;

/** One container of a cluster. */
export interface ClusterNode {
  /** From 1. */
  readonly index: number;
  /** Name of the member and of the container. */
  readonly name: string;
  /** All 64 digits. */
  readonly containerId: string;
  /** The engine's word, such as `running` or `exited`. */
  readonly state: string;
  /** Address in the cluster's network; `undefined` unless the container runs. */
  readonly address: string | undefined;
  readonly published: readonly PublishedPort[];
}

/** A port of a container that has one on the engine's machine. */
export interface PublishedPort {
  /** Where to connect, such as `127.0.0.1:49153`. */
  readonly address: string;
  /** In the container. */
  readonly port: number;
  readonly protocol: string;
}

export interface Cluster {
  readonly name: string;
  /** `undefined` if only a network is left. */
  readonly settings: ClusterSettings | undefined;
  readonly nodes: readonly ClusterNode[];
  /** The network that was created for the cluster; `undefined` if it uses another one. */
  readonly network: { readonly id: string; readonly name: string } | undefined;
  /** Name of the volume with the cluster's secrets. */
  readonly volume: string | undefined;
}

/** All clusters on this engine, sorted by name. Rejects with `OperationError`. */
export async function listClusters(docker: Docker): Promise<readonly Cluster[]> {
  return find(docker, labels.cluster);
}

/** One cluster, or `undefined` if nothing of it exists. Rejects with `OperationError`. */
export async function findCluster(docker: Docker, name: string): Promise<Cluster | undefined> {
  return (await find(docker, `${labels.cluster}=${name}`))[0];
}

/** One cluster. Rejects with `OperationError` if nothing of it exists. */
export async function requireCluster(docker: Docker, name: string): Promise<Cluster> {
  const cluster = await findCluster(docker, name);
  if (cluster !== undefined) return cluster;
  throw new OperationError('NOT_FOUND', `no cluster "${name}"`, {
    remedy: 'tserf docker cluster ls',
  });
}

/** The same, if it has at least one container, which tells how to make more. */
export async function requireContainers(
  docker: Docker,
  name: string,
): Promise<Cluster & { readonly settings: ClusterSettings }> {
  const { settings, ...cluster } = await requireCluster(docker, name);
  if (settings !== undefined) return { ...cluster, settings };
  throw new OperationError('NOT_FOUND', `${name} has no containers any more`, {
    remedy: `remove the rest with: tserf docker cluster down ${name}`,
  });
}

/** Any container, by its name or ID. Rejects with `OperationError` if it does not exist. */
export async function inspectContainer(
  docker: Docker,
  name: string,
): Promise<Docker.ContainerInspectInfo> {
  try {
    // Without a name, the engine would list all containers.
    if (name !== '') return await docker.getContainer(name).inspect();
  } catch (error) {
    if (statusOf(error) !== 404) throw error;
  }
  const remedy = '"docker ps -a" lists all containers';
  throw new OperationError('NOT_FOUND', `no container "${name}"`, { remedy });
}

/** Names of the containers, networks and volumes that one call of `clusterUp` has created. Rejects with `OperationError`. */
export async function listMade(docker: Docker, runId: string): Promise<readonly string[]> {
  const [cluster] = await find(docker, `${labels.run}=${runId}`);
  const { nodes = [], network, volume } = cluster ?? {};
  const names = [...nodes.map(({ name }) => name), network?.name, volume && `volume ${volume}`];
  return names.filter((name) => name !== undefined);
}

async function find(docker: Docker, label: string): Promise<readonly Cluster[]> {
  const filters = { label: [label] };
  const [containers, networks, { Volumes: volumes }] = await Promise.all([
    docker.listContainers({ all: true, filters }),
    docker.listNetworks({ filters }),
    docker.listVolumes({ filters }),
  ]);
  const all = [...containers, ...networks, ...volumes].map(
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
      volume: volumes.find(({ Labels }) => Labels?.[labels.cluster] === name)?.Name,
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
  const { IPAddress } = NetworkSettings.Networks[networkName(cluster, settings)] ?? {};
  return {
    index,
    name: nodeName(cluster, settings ?? {}, index),
    containerId: Id,
    state: State,
    address: IPAddress || undefined,
    published: publishedOf(Ports),
  };
}

function publishedOf(ports: readonly Docker.Port[]): readonly PublishedPort[] {
  return ports.flatMap(({ IP, PublicPort, PrivatePort, Type }) =>
    PublicPort === undefined
      ? []
      : [{ address: joinHostPort(IP, PublicPort), port: PrivatePort, protocol: Type }],
  );
}
