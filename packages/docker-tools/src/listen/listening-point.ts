import { OperationError } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { type MapRow, mapContainer } from '../network/container-map.js';
import { hasInterface } from '../network/host-interfaces.js';
import { findNetwork } from '../network/networks.js';

/** Selects the packets to capture. */
export interface ListenTarget {
  /** Container names or IDs. If empty, all traffic in `network` is captured. */
  readonly containers?: readonly string[];
  /**
   * A network name. Only required if the containers share several networks, or to capture a whole
   * network.
   */
  readonly network?: string | undefined;
  /** Only captures packets between the given containers. */
  readonly isBetween?: boolean;
}

/** The host interface on which to capture. */
export interface ListeningPoint {
  readonly interfaceName: string;
  readonly network: string;
  /** A tcpdump filter expression, or empty to capture everything. */
  readonly filter: string;
}

/**
 * Picks the veth interface for a single container, or the bridge for several. Rejects with
 * `OperationError`.
 */
export async function findListeningPoint(
  docker: Engine,
  { containers = [], network, isBetween = false }: ListenTarget,
): Promise<ListeningPoint> {
  const maps = await Promise.all(containers.map((each) => mapContainer(docker, each)));
  const name = network ?? sharedNetwork(containers, maps);
  const rows = maps.map((rows, at) => rowIn(name, rows, `${containers[at]}`));
  const [only, ...others] = rows;
  if (only !== undefined && others.length === 0) {
    if (only.veth === undefined) throw notLocalError(only.node);
    return { interfaceName: only.veth, network: name, filter: '' };
  }
  const interfaceName = await bridgeOf(docker, name);
  if (!hasInterface(interfaceName)) throw notLocalError(name);
  const hosts = (direction: string) =>
    `(${rows.map(({ address }) => `${direction} host ${address}`).join(' or ')})`;
  const filter = isBetween ? `${hosts('src')} and ${hosts('dst')}` : hosts('');
  return { interfaceName, network: name, filter: rows.length === 0 ? '' : filter };
}

/** Returns the one network that all the containers share. */
function sharedNetwork(
  containers: readonly string[],
  [first = [], ...others]: readonly (readonly MapRow[])[],
): string {
  const shared = first.filter(
    ({ network, address }) =>
      address !== undefined &&
      others.every((rows) => rows.some((row) => row.network === network && row.address)),
  );
  const [only, ...more] = shared.map(({ network }) => network);
  const names = containers.join(' and ');
  if (only === undefined) {
    const text =
      others.length === 0 ? `${names} is not in any network` : `${names} share no network`;
    throw new OperationError('CONFLICT', text, {
      remedy: 'only running containers have addresses; "tserf docker map -all" shows them',
    });
  }
  if (more.length > 0) {
    throw new OperationError('INVALID', `several networks connect ${names}`, {
      remedy: `choose one with -network: ${[only, ...more].join(', ')}`,
    });
  }
  return only;
}

function rowIn(network: string, rows: readonly MapRow[], container: string): MapRow {
  const row = rows.find((each) => each.network === network && each.address !== undefined);
  if (row !== undefined) return row;
  throw new OperationError('CONFLICT', `${container} has no address in the network ${network}`);
}

/** Returns the name of a network's bridge interface on the Docker host. */
async function bridgeOf(docker: Engine, name: string): Promise<string> {
  const network = await findNetwork(docker, name);
  if (network === undefined) throw new OperationError('NOT_FOUND', `no network "${name}"`);
  const { interfaceName, driver } = network;
  if (interfaceName !== undefined) return interfaceName;
  throw new OperationError('INVALID', `${name} is not a bridge network (its driver is ${driver})`);
}

function notLocalError(subject: string): OperationError {
  return new OperationError('UNREACHABLE', `the interface of ${subject} is not on this machine`, {
    remedy: 'run this as root on the Docker host',
  });
}
