import { OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { type MapRow, mapContainer } from '../network/container-map.js';
import { hasInterface } from '../network/host-interfaces.js';
import { findNetwork } from '../network/networks.js';

/** Whose packets to capture. */
export interface ListenTarget {
  /** Names or IDs. With none, all of `network` is heard. */
  readonly containers?: readonly string[];
  /** Name of a network. Only needed if the containers share several, or to hear all of it. */
  readonly network?: string | undefined;
  /** Only packets from one of the containers to another. */
  readonly isBetween?: boolean;
}

/** Where the packets of containers pass on this machine. */
export interface ListeningPoint {
  readonly interfaceName: string;
  readonly network: string;
  /** In the language of tcpdump; empty if everything that passes is meant. */
  readonly filter: string;
}

/** A single container is heard at its own interface, several at the bridge that connects them. Rejects with `OperationError`. */
export async function findListeningPoint(
  docker: Docker,
  { containers = [], network, isBetween = false }: ListenTarget,
): Promise<ListeningPoint> {
  const maps = await Promise.all(containers.map((each) => mapContainer(docker, each)));
  const name = network ?? sharedNetwork(containers, maps);
  const rows = maps.map((rows, at) => rowIn(name, rows, `${containers[at]}`));
  const [only, ...others] = rows;
  if (only !== undefined && others.length === 0) {
    if (only.veth === undefined) throw elsewhere(only.node);
    return { interfaceName: only.veth, network: name, filter: '' };
  }
  const interfaceName = await bridgeOf(docker, name);
  if (!hasInterface(docker, interfaceName)) throw elsewhere(name);
  const hosts = (direction: string) =>
    `(${rows.map(({ address }) => `${direction} host ${address}`).join(' or ')})`;
  const filter = isBetween ? `${hosts('src')} and ${hosts('dst')}` : hosts('');
  return { interfaceName, network: name, filter: rows.length === 0 ? '' : filter };
}

/** The only network that all containers are in. */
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
    const text = others.length === 0 ? `${names} is in no network` : `${names} share no network`;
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

/** The interface of the engine's machine that connects the containers of a network. */
async function bridgeOf(docker: Docker, name: string): Promise<string> {
  const network = await findNetwork(docker, name);
  if (network === undefined) throw new OperationError('NOT_FOUND', `no network "${name}"`);
  const { interfaceName, driver } = network;
  if (interfaceName !== undefined) return interfaceName;
  throw new OperationError('INVALID', `${name} is no bridge network, but of type ${driver}`);
}

function elsewhere(subject: string): OperationError {
  return new OperationError('UNREACHABLE', `the interface of ${subject} is not on this machine`, {
    remedy: 'run this as root, on the machine of the engine',
  });
}
