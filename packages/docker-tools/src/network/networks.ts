import { Networks, OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import type { Engine } from '../engine/engine.js';
import { unlessNotFound } from '../engine/engine-error.js';

/** The prefix of Docker's bridge network options. */
const bridgeOption = 'com.docker.network.bridge.';

/** A Docker network. */
export interface Network {
  /** The full 64-digit ID. */
  readonly id: string;
  readonly name: string;
  /** `bridge` for a single-host network. */
  readonly driver: string;
  /** For example, `172.18.0.0/16`. */
  readonly subnets: readonly string[];
  /** The bridge interface on the Docker host. `undefined` unless the driver is `bridge`. */
  readonly interfaceName: string | undefined;
  /** Whether inter-container communication (ICC) is enabled. */
  readonly allowsTraffic: boolean;
  /** Whether the network has no external connectivity. */
  readonly isInternal: boolean;
  /**
   * Whether outbound packets are masqueraded with the host's address, so that replies can be routed
   * back.
   */
  readonly isMasqueraded: boolean;
}

/** Lists the engine's networks, sorted by name. Rejects with `OperationError`. */
export async function listNetworks(docker: Engine): Promise<readonly Network[]> {
  const networks = await docker.listNetworks();
  return networks.map(networkOf).sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Looks up a network by name or ID. Returns `undefined` if it doesn't exist. Rejects with
 * `OperationError`.
 */
export async function findNetwork(docker: Engine, name: string): Promise<Network | undefined> {
  const found = await unlessNotFound(docker.getNetwork(name).inspect());
  return found && networkOf(found);
}

/**
 * Rejects with `OperationError` if the subnet is invalid or overlaps an existing network. The
 * engine detects the same conflicts, but it has no dry run and doesn't name the other network.
 * `except` is a network that is about to be removed.
 */
export async function checkSubnet(docker: Engine, subnet: string, except?: string): Promise<void> {
  if (!/^[\d.]+\/\d+$/.test(subnet) || !isNetwork(subnet)) {
    throw new OperationError('INVALID', `invalid subnet "${subnet}"`, {
      remedy: 'example: 172.30.0.0/24',
    });
  }
  const others = (await listNetworks(docker)).filter(({ name }) => name !== except);
  const other = others.find(({ subnets }) => subnets.some((each) => overlap(each, subnet)));
  if (other === undefined) return;
  throw new OperationError('CONFLICT', `${other.name} overlaps ${subnet}`, {
    remedy: 'choose another subnet',
  });
}

function isNetwork(text: string): boolean {
  try {
    new Networks([text]);
    return true;
  } catch {
    return false;
  }
}

/** Whether two subnets overlap, which is the case if one contains the other. */
function overlap(one: string, other: string): boolean {
  const includes = (subnet: string, another: string) =>
    new Networks([subnet]).includes(another.split('/')[0] ?? '');
  return includes(one, other) || includes(other, one);
}

function networkOf(network: Docker.NetworkInspectInfo): Network {
  const { Id, Name, Driver, IPAM, Options, Internal } = network;
  const option = (name: string) => Options?.[`${bridgeOption}${name}`];
  return {
    id: Id,
    name: Name,
    driver: Driver,
    subnets: (IPAM?.Config ?? []).flatMap(({ Subnet }) => Subnet ?? []),
    interfaceName: Driver === 'bridge' ? (option('name') ?? `br-${Id.slice(0, 12)}`) : undefined,
    allowsTraffic: option('enable_icc') !== 'false',
    isInternal: Internal,
    isMasqueraded: option('enable_ip_masquerade') !== 'false',
  };
}
