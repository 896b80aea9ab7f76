import { existsSync } from 'node:fs';
import { networkInterfaces as listInterfaces } from 'node:os';
import { AddressError } from '../common/host-port.js';
import { sourceHost } from './ip.js';

/** An address of this machine. */
export interface NetworkAddress {
  readonly interface: string;
  readonly address: string;
  /** The prefix length of the subnet. */
  readonly prefixBits: number;
}

/**
 * Wraps `os.networkInterfaces`, which fails in a sandbox with an unhelpful "Unknown system error
 * 97".
 *
 * @throws {AddressError} If the system doesn't allow listing the interfaces.
 */
export function networkInterfaces(): ReturnType<typeof listInterfaces> {
  try {
    return listInterfaces();
  } catch (cause) {
    throw new AddressError(
      'cannot list the network interfaces: the process needs netlink sockets (under systemd, add AF_NETLINK to RestrictAddressFamilies)',
      { cause },
    );
  }
}

/** All addresses of active interfaces, in the system's order. */
export function networkAddresses(): NetworkAddress[] {
  return Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses.map(({ address, cidr, family }) => ({
      interface: name,
      address: sourceHost(address),
      prefixBits: Number(cidr?.split('/')[1] ?? (family === 'IPv4' ? 32 : 128)),
    })),
  );
}

/**
 * Whether an interface exists. Interfaces that are down or have no address are only detected on
 * Linux.
 */
export function interfaceExists(name: string): boolean {
  if (name === '' || name.includes('/') || name === '.' || name === '..') return false;
  return existsSync(`/sys/class/net/${name}`) || networkInterfaces()[name] !== undefined;
}

/**
 * Returns the interface with the default route, or `undefined`. Connecting a UDP socket consults
 * the routing table without sending anything. The destinations are addresses reserved for
 * documentation.
 */
export async function defaultInterface(
  addresses: readonly NetworkAddress[],
): Promise<string | undefined> {
  for (const [type, host] of [
    ['udp4', '203.0.113.1'],
    ['udp6', '2001:db8::1'],
  ] as const) {
    const source = await sourceTowards(type, host);
    const owner = addresses.find(({ address }) => address === source);
    if (owner !== undefined) return owner.interface;
  }
  return undefined;
}

/** Returns the local address that routes to `host`, or `undefined`. */
export async function sourceTowards(
  type: 'udp4' | 'udp6',
  host: string,
): Promise<string | undefined> {
  // Loaded on demand, because every command imports this file, and few need UDP.
  const { createSocket } = await import('node:dgram');
  return new Promise((resolve) => {
    const socket = createSocket(type);
    const settle = (source: string | undefined): void => {
      socket.close();
      resolve(source);
    };
    socket.once('error', () => settle(undefined));
    socket.once('connect', () => settle(sourceHost(socket.address().address)));
    socket.connect(9, host);
  });
}
