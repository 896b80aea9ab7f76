import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';

/** The address of this machine for gossip, with its interface if the setting `interface` leads to it. */
export interface OwnAddress {
  readonly address: string;
  readonly name?: string;
}

const privateAddress = /^(10|172\.(1[6-9]|2\d|3[01])|192\.168)\./;

/** Only containers and virtual machines on this host reach these interfaces. */
const localBridge = /^(docker|br-|veth|virbr|cni|podman|lx[cd]br|bridge1\d\d|vme?net|vboxnet)/;

/** The IPv4 address from which this machine reaches a member; else a private one, or any. */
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

/** Connecting a UDP socket chooses the route, and sends nothing. */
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
