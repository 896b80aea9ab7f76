import type Docker from 'dockerode';
import type { Engine } from '../engine/engine.js';
import { statusOf } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import { whyNotLocal } from '../engine/locality.js';
import { type ClusterNode, inspectContainer, labels, requireCluster } from '../inventory/find.js';
import { hostInterfaces } from './host-interfaces.js';

/** One network interface of a container. A container without a network still has one row. */
export interface MapRow {
  /** The container name, which is also the member name in a tserf cluster. */
  readonly node: string;
  /** The full 64-digit ID. */
  readonly containerId: string;
  readonly network: string | undefined;
  readonly address: string | undefined;
  readonly macAddress: string | undefined;
  /**
   * The host side of the veth pair. `undefined` if the engine isn't local or this process lacks
   * permission to see it.
   */
  readonly veth: string | undefined;
}

export interface MapOptions {
  /** Only lists the containers of this cluster. */
  readonly cluster?: string | undefined;
  /** Includes containers that tserf didn't create. */
  readonly isAll?: boolean;
}

/** Lists containers with their addresses and host interfaces. Rejects with `OperationError`. */
export async function mapContainers(
  docker: Engine,
  { cluster, isAll = false }: MapOptions = {},
): Promise<readonly MapRow[]> {
  const label = cluster === undefined ? labels.cluster : `${labels.cluster}=${cluster}`;
  const filters = isAll && cluster === undefined ? {} : { label: [label] };
  const containers = await docker.listContainers({ all: true, filters });
  if (cluster !== undefined && containers.length === 0) await requireCluster(docker, cluster);
  const isLocal = (await whyNotLocal(docker)) === undefined;
  const rows = await inParallel(containers, 8, ({ Id }) =>
    rowsOf(docker.getContainer(Id), isLocal),
  );
  return rows.flat().sort((a, b) => (a.node < b.node ? -1 : 1));
}

/**
 * Like `mapContainers`, for a single container by name or ID. Rejects with `OperationError` if it
 * doesn't exist.
 */
export async function mapContainer(docker: Engine, name: string): Promise<readonly MapRow[]> {
  const { Id } = await inspectContainer(docker, name);
  return rowsOf(docker.getContainer(Id), (await whyNotLocal(docker)) === undefined);
}

/**
 * Returns a node's host interface in its cluster's network. The container may also be in other
 * networks.
 */
export function vethOf(
  { containerId, address }: ClusterNode,
  map: readonly MapRow[],
): string | undefined {
  return map.find((row) => row.containerId === containerId && row.address === address)?.veth;
}

async function rowsOf(container: Docker.Container, isLocal: boolean): Promise<MapRow[]> {
  try {
    for (;;) {
      const before = await container.inspect();
      const { Id, Name, State, NetworkSettings, HostConfig } = before;
      const found = isLocal && State.Running ? await hostInterfaces(State.Pid, Id) : undefined;
      // Retry if the container restarted in the meantime, because its interfaces have changed.
      if ((await container.inspect()).State.Pid !== State.Pid) continue;
      const node = Name.slice(1);
      const networks = Object.entries(NetworkSettings.Networks);
      if (networks.length === 0) {
        // `container:ID` means that it shares that container's network.
        const mode = HostConfig.NetworkMode?.replace(/^(container:.{12}).*/, '$1') ?? '';
        networks.push([mode, {} as Docker.NetworkInfo]);
      }
      return networks.map(([network, { IPAddress, MacAddress }]) => ({
        node,
        containerId: Id,
        network: network || undefined,
        address: IPAddress || undefined,
        macAddress: MacAddress || undefined,
        veth: MacAddress ? found?.get(MacAddress) : undefined,
      }));
    }
  } catch (error) {
    // The container was removed in the meantime.
    if (statusOf(error) === 404) return [];
    throw error;
  }
}
