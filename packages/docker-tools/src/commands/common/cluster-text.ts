import { formatTable, type JsonValue, toJson } from '@tserf/command';
import type { ClusterStatus, NodeStatus } from '../../cluster/status.js';
import type { Cluster, ClusterNode, PublishedPort } from '../../inventory/find.js';

/** Shortens a container ID the way `docker ps` does. */
const shortId = ({ containerId }: ClusterNode) => containerId.slice(0, 12);

export function nodeTable(nodes: readonly ClusterNode[]): string {
  const hasPorts = nodes.some(({ published }) => published.length > 0);
  const ports = (node: ClusterNode) => (hasPorts ? [portsText(node.published)] : []);
  return formatTable(
    ['NODE', 'STATE', 'CONTAINER', 'ADDRESS', ...(hasPorts ? ['PUBLISHED'] : [])],
    nodes.map((node) => [node.name, node.state, shortId(node), node.address, ...ports(node)]),
  );
}

/** Formats ports the way `docker ps` does. */
function portsText(published: readonly PublishedPort[]): string {
  return published
    .map(({ address, port, protocol }) => `${address}->${port}/${protocol}`)
    .join(', ');
}

/** Packets sent and received per second. */
export interface PacketRate {
  readonly sent: number;
  readonly received: number;
}

/**
 * Formats the status table, omitting columns that are empty for all nodes. `rates` is keyed by node
 * name.
 */
export function statusTable(
  nodes: readonly NodeStatus[],
  rates: ReadonlyMap<string, PacketRate> = new Map(),
): string {
  const titles = ['NODE', 'STATE', 'HEALTH', 'CONTAINER', 'ADDRESS', 'VETH', 'SENT', 'RECEIVED'];
  const rows = nodes.map((node) => {
    const { name, state, health, address, veth } = node;
    const { sent, received } = rates.get(name) ?? {};
    const seen = `${node.seenAliveBy} of ${node.askedOthers}`;
    return [name, state, health, shortId(node), address, veth, sent, received, seen];
  });
  const isKnown = (_: unknown, column: number) => rows.some((row) => row[column] !== undefined);
  return formatTable(
    [...titles, 'SEEN ALIVE BY'].filter(isKnown),
    rows.map((row) => row.filter(isKnown)),
  );
}

export function clusterTable(clusters: readonly Cluster[]): string {
  const rows = clusters.map(({ name, nodes, settings, network }) => {
    const running = nodes.filter(({ state }) => state === 'running').length;
    const count = `${running} of ${nodes.length}`;
    return [name, count, settings?.image, network?.name ?? settings?.network];
  });
  return formatTable(['CLUSTER', 'RUNNING', 'IMAGE', 'NETWORK'], rows);
}

export function statusJson({ name, isComplete, nodes }: ClusterStatus): JsonValue {
  return toJson({ name, isComplete, nodes });
}

export function clusterJson({ name, settings, network, nodes }: Cluster) {
  return {
    name,
    image: settings?.image ?? null,
    network: network?.name ?? settings?.network ?? null,
    nodes: toJson(nodes),
  };
}
