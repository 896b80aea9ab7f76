import { isIPv4 } from 'node:net';
import {
  defaultInterface,
  type NetworkAddress,
  networkAddresses,
  privateAddresses,
  shortList,
  sourceTowards,
} from '@tserf/core/internal';

/** This machine's gossip address. */
export interface OwnAddress {
  readonly address: string;
  /** The interface, if the `interface` setting would select that address. */
  readonly name?: string | undefined;
  /** What the user should know about the choice. */
  readonly note?: string | undefined;
}

/** What the routing table says. */
interface Routes {
  readonly defaultInterface: string | undefined;
  /** The local address that routes to a member of the cluster. */
  readonly towardsMember?: string | undefined;
}

/** These interfaces are reachable only from containers and virtual machines on this host. */
const localBridge = /^(docker|br-|veth|virbr|cni|podman|lx[cd]br|bridge1\d\d|vme?net|vboxnet)/;

/** The other machines are less likely to be on a VPN or overlay than on the physical network. */
const tunnel = /^(u?tun|tap|wg|tailscale|zt|flannel|cilium|kube|vxlan)/;

/** Chooses among this machine's IPv4 addresses. `member` is the address of a member to join. */
export async function ownAddress(member: string | undefined): Promise<OwnAddress> {
  const addresses = networkAddresses();
  return chooseAddress(addresses, {
    defaultInterface: await defaultInterface(addresses),
    towardsMember: member && (await sourceTowards('udp4', member.replace(/:\d+$/, ''))),
  });
}

/**
 * Prefers the address that routes to the cluster, then the private addresses in the order in which an
 * agent would advertise them, then any address.
 */
export function chooseAddress(all: readonly NetworkAddress[], routes: Routes): OwnAddress {
  const ipv4 = all.filter(({ address }) => isIPv4(address) && !/^(127|169\.254)\./.test(address));
  const addresses = ipv4.filter((each) => !localBridge.test(each.interface));
  const [bestPrivate] = privateAddresses({ ...routes, addresses }).sort(
    (one, other) => Number(tunnel.test(one.interface)) - Number(tunnel.test(other.interface)),
  );
  const address = routes.towardsMember || (bestPrivate ?? addresses[0])?.address;
  if (address === undefined)
    return { address: '127.0.0.1', note: 'found no IPv4 address that other machines can reach' };

  const chosen = ipv4.find((each) => each.address === address);
  const isFirst = ipv4.find((each) => each.interface === chosen?.interface) === chosen;
  const name = isFirst ? chosen?.interface : undefined;
  const others = addresses.filter((each) => each !== chosen).map(addressText);
  if (chosen === undefined || others.length === 0) return { address, name };
  const reason = routes.towardsMember ? ', which routes to the cluster,' : '';
  return {
    address,
    name,
    note: `chose ${addressText(chosen)}${reason} over ${shortList(others, 8)}`,
  };
}

function addressText({ address, interface: name }: NetworkAddress): string {
  return `${address} (${name})`;
}
