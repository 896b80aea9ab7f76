import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';

/**
 * This machine's gossip address, plus the interface name if the `interface` setting would select
 * that address.
 */
export interface OwnAddress {
  readonly address: string;
  readonly name?: string;
}

const privateAddress = /^(10|172\.(1[6-9]|2\d|3[01])|192\.168)\./;

/** These interfaces are reachable only from containers and virtual machines on this host. */
const localBridge = /^(docker|br-|veth|virbr|cni|podman|lx[cd]br|bridge1\d\d|vme?net|vboxnet)/;

/**
 * Returns the local IPv4 address that routes to `member`. Falls back to a private address, then to
 * any address.
 */
export async function ownAddress(member: string | undefined): Promise<OwnAddress> {
  const all = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ family, internal }) => family === 'IPv4' && !internal)
      .map(({ address }, index): OwnAddress => (index === 0 ? { address, name } : { address })),
  );
  const source = member && (await sourceFor(member.replace(/:\d+$/, '')));
  if (source) return all.find(({ address }) => address === source) ?? { address: source };
  const outer = all.filter(({ name = '' }) => !localBridge.test(name));
  return (
    outer.find(({ address }) => privateAddress.test(address)) ??
    outer[0] ?? { address: '127.0.0.1' }
  );
}

/**
 * Returns the local address that routes to `host`. Connecting a UDP socket selects the route
 * without sending anything.
 */
async function sourceFor(host: string): Promise<string | undefined> {
  const socket = createSocket('udp4');
  try {
    socket.connect(7946, host);
    await once(socket, 'connect');
    return socket.address().address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}
