import type Docker from 'dockerode';
import { statusOf } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import { type ClusterNode, inspectContainer, labels, requireCluster } from '../inventory/find.js';
import { hostInterfaces } from './host-interfaces.js';

/** One network interface of a container. A container without a network has one row, too. */
export interface MapRow {
  /** Name of the container, which is the name of the member in a cluster of tserf. */
  readonly node: string;
  /** All 64 digits. */
  readonly containerId: string;
  readonly network: string | undefined;
  readonly address: string | undefined;
  readonly macAddress: string | undefined;
  /** The host's end of the virtual cable; `undefined` if it is on another machine or needs more rights to be seen. */
  readonly veth: string | undefined;
}

export interface MapOptions {
  /** Only the containers of this cluster. */
  readonly cluster?: string | undefined;
  /** Also the containers that tserf has not created. */
  readonly isAll?: boolean;
}

/** Lists containers with their addresses and the matching interfaces of this machine. Rejects with `OperationError`. */
export async function mapContainers(
  docker: Docker,
  { cluster, isAll = false }: MapOptions = {},
): Promise<readonly MapRow[]> {
  const label = cluster === undefined ? labels.cluster : `${labels.cluster}=${cluster}`;
  const filters = isAll && cluster === undefined ? {} : { label: [label] };
  const containers = await docker.listContainers({ all: true, filters });
  if (cluster !== undefined && containers.length === 0) await requireCluster(docker, cluster);
  const rows = await inParallel(containers, 8, ({ Id }) => rowsOf(docker.getContainer(Id)));
  return rows.flat().sort((a, b) => (a.node < b.node ? -1 : 1));
}

/** The same for a single container, by name or ID. Rejects with `OperationError`, also if it does not exist. */
export async function mapContainer(docker: Docker, name: string): Promise<readonly MapRow[]> {
  const { Id } = await inspectContainer(docker, name);
  return rowsOf(docker.getContainer(Id));
}

/** The interface that leads to a node in the network of its cluster. The container may be in others, too. */
export function vethOf(
  { containerId, address }: ClusterNode,
  map: readonly MapRow[],
): string | undefined {
  return map.find((row) => row.containerId === containerId && row.address === address)?.veth;
}

async function rowsOf(container: Docker.Container): Promise<MapRow[]> {
  try {
    for (;;) {
      const before = await container.inspect();
      const { Id, Name, State, NetworkSettings, HostConfig } = before;
      const found = State.Running ? await hostInterfaces(State.Pid, Id) : undefined;
      // After a restart in between, the container has other interfaces.
      if ((await container.inspect()).State.Pid !== State.Pid) continue;
      const node = Name.slice(1);
      const networks = Object.entries(NetworkSettings.Networks);
      if (networks.length === 0) {
        // `container:` and an ID: it uses the network of that container.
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
    // Removed in the meantime.
    if (statusOf(error) === 404) return [];
    throw error;
  }
}
