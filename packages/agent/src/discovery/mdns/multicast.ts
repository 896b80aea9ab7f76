import { createSocket, type RemoteInfo, type Socket, type SocketType } from 'node:dgram';
import { once } from 'node:events';
import { BlockList } from 'node:net';
import { platform } from 'node:os';
import { networkInterfaces } from '@tserf/core/internal';

const mdnsPort = 5_353;
/** The TTL that RFC 6762 §11 requires. */
const hops = 255;

/** One IP family of multicast DNS. */
export interface Family {
  readonly type: SocketType;
  readonly group: string;
}

export const families: readonly Family[] = [
  { type: 'udp4', group: '224.0.0.251' },
  { type: 'udp6', group: 'ff02::fb' },
];

export interface MulticastEvents {
  readonly message: (bytes: Buffer, from: RemoteInfo) => void;
  /** The socket stays open after an error. */
  readonly error: (error: Error) => void;
}

/**
 * Listens to the multicast group on the named interface, or on the system default. Other processes
 * on this machine can listen at the same time. Rejects if the IP family, interface or port is
 * unavailable.
 */
export async function listenToGroup(
  family: Family,
  interfaceName: string | undefined,
  events: MulticastEvents,
): Promise<Socket> {
  const isV6 = family.type === 'udp6';
  const socket = createSocket({ type: family.type, reuseAddr: true, ipv6Only: isV6 });
  // Binding to the group address keeps the socket from receiving unicast messages meant for other
  // processes. This works only with IPv4, and not on Windows.
  const address = isV6 || platform() === 'win32' ? undefined : family.group;
  return opened(socket, events, { port: mdnsPort, address }, () => {
    socket.addMembership(family.group, multicastInterface(family, interfaceName));
  });
}

/** Sends a query to the group from a new socket, which receives the answers. */
export async function queryGroup(
  family: Family,
  interfaceName: string | undefined,
  question: Buffer,
  events: MulticastEvents,
): Promise<Socket> {
  const socket = createSocket({ type: family.type, ipv6Only: family.type === 'udp6' });
  await opened(socket, events, { port: 0 }, () => {
    const chosen = multicastInterface(family, interfaceName);
    if (chosen !== undefined) socket.setMulticastInterface(chosen);
    socket.setMulticastTTL(hops);
    socket.setMulticastLoopback(true);
  });
  return new Promise((resolve, reject) => {
    socket.send(question, mdnsPort, family.group, (error) => {
      if (error === null) return resolve(socket);
      socket.close();
      reject(error);
    });
  });
}

/** How long the machine's addresses are cached. */
const linksCacheMs = 10_000;

/**
 * The networks that this machine is directly connected to. mDNS messages from any other source are
 * invalid.
 */
export class LocalLinks {
  #networks = new BlockList();
  #readAtMs = Number.NEGATIVE_INFINITY;

  include(address: string): boolean {
    if (performance.now() - this.#readAtMs > linksCacheMs) this.#read();
    const host = address.replace(/%.*$/, '');
    return this.#networks.check(host, host.includes(':') ? 'ipv6' : 'ipv4');
  }

  #read(): void {
    this.#readAtMs = performance.now();
    this.#networks = new BlockList();
    for (const own of Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])) {
      const prefix = Number(own.cidr?.split('/')[1]);
      if (Number.isNaN(prefix)) continue;
      this.#networks.addSubnet(own.address, prefix, own.family === 'IPv4' ? 'ipv4' : 'ipv6');
    }
  }
}

async function opened(
  socket: Socket,
  events: MulticastEvents,
  bind: { readonly port: number; readonly address?: string | undefined },
  prepare: () => void,
): Promise<Socket> {
  try {
    socket.bind({ ...bind, exclusive: true });
    await once(socket, 'listening');
    prepare();
  } catch (error) {
    socket.close();
    throw error;
  }
  return socket.on('error', events.error).on('message', events.message);
}

/** Identifies the interface as Node.js expects: by address for IPv4, and by scope for IPv6. */
function multicastInterface({ type }: Family, name: string | undefined): string | undefined {
  if (name === undefined) return undefined;
  const wanted = type === 'udp6' ? 'IPv6' : 'IPv4';
  const own = networkInterfaces()[name]?.find(({ family }) => family === wanted);
  // Without this check, the system would use another interface when this one has no IPv6 address.
  if (own === undefined) throw new Error(`interface ${name} has no ${wanted} address`);
  return type === 'udp6' ? `::%${name}` : own.address;
}
