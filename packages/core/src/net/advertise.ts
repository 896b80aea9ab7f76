import { joinHostPort } from '../common/host-port.js';
import { addressBytes } from '../wire/endpoint.js';
import { isUnspecifiedHost, Networks, nonForwardable, specialPurpose } from '../wire/networks.js';
import type { NetworkAddress } from './interfaces.js';

/** There is no address that other members could reach. The message names the option that sets one. */
export class AdvertiseError extends Error {
  override readonly name = 'AdvertiseError';
}

/** The address that a node advertises, and the reason for the log. */
export interface AdvertiseChoice {
  readonly host: string;
  readonly port: number;
  /** 16 bytes when the node is bound to 0.0.0.0, otherwise the short form, as in Serf (protocol/wire §3). */
  readonly address: Uint8Array;
  readonly reason: string;
}

export interface AdvertiseQuestion {
  /** The configured address. With port 0, the system has chosen `boundPort`. */
  readonly bind: { readonly host: string; readonly port: number };
  readonly boundPort: number;
  readonly advertise: { readonly host: string; readonly port: number } | undefined;
  /** All addresses of active interfaces. */
  readonly addresses: readonly NetworkAddress[];
  /** The interface with the default route, if there is one. */
  readonly defaultInterface: string | undefined;
  /** In a container, the addresses that its host name resolves to. */
  readonly containerAddresses?: readonly string[];
}

/**
 * Chooses the address to advertise (protocol/membership §20, protocol/agent §6.2): the configured one, the bound one,
 * or, when bound to every IPv4 address, the best private one. A loopback address must be configured. Throws an
 * AdvertiseError.
 */
export function chooseAdvertise(question: AdvertiseQuestion): AdvertiseChoice {
  const { bind, boundPort, advertise } = question;
  if (advertise !== undefined) {
    refuseUnspecified(advertise, 'advertise address');
    const port = bind.port === 0 || advertise.port === 0 ? boundPort : advertise.port;
    return choice(advertise.host, port, 'short', 'as configured');
  }
  if (bind.host !== '0.0.0.0') {
    refuseUnspecified(bind, 'bind address');
    return choice(bind.host, boundPort, 'short', 'the bind address');
  }
  const [best, ...others] = privateAddresses(question);
  if (best === undefined) throw new AdvertiseError(noneFitting);
  const reason = reasonFor(best, others, question);
  return choice(best.address, boundPort, 'mapped', reason);
}

/**
 * The local address in the subnet of `peer`, if that subnet is on another interface than the `advertised` address. The peer may
 * then have no route to the advertised one.
 */
export function addressNearer(
  peer: string,
  advertised: string,
  addresses: readonly NetworkAddress[],
): NetworkAddress | undefined {
  if (nonForwardable.includes(peer) || addresses.some(({ address }) => address === peer))
    return undefined;
  const own = addresses.find(({ address }) => address === advertised);
  const near = addresses.filter(
    ({ address, prefixBits }) =>
      !nonForwardable.includes(address) &&
      new Networks([`${address}/${prefixBits}`]).includes(peer),
  );
  return near.some((each) => each.interface === own?.interface) ? undefined : near[0];
}

function choice(
  host: string,
  port: number,
  form: 'short' | 'mapped',
  reason: string,
): AdvertiseChoice {
  return { host, port, address: addressBytes(host, form), reason };
}

function refuseUnspecified(address: { host: string; port: number }, what: string): void {
  if (!isUnspecifiedHost(address.host)) return;
  throw new AdvertiseError(
    `failed to get final advertise address: the ${what} ${joinHostPort(address.host, address.port)} ` +
      'is not an address that other members can reach: set one with -advertise',
  );
}

const noneFitting =
  'failed to get final advertise address: no private IP address found, and explicit IP not provided: ' +
  'set one with -advertise (or -bind)';

/**
 * The private addresses that other members can reach, the best one first (protocol/agent §6.4). Unlike in Serf, the address of a
 * container's host name beats the default route: on an overlay network, that route leads through a bridge that carries no traffic
 * between containers.
 */
function privateAddresses(question: AdvertiseQuestion): NetworkAddress[] {
  const { addresses, defaultInterface, containerAddresses = [] } = question;
  const rank = (a: NetworkAddress): number[] => [
    containerAddresses.includes(a.address) ? 0 : 1,
    a.interface === defaultInterface ? 0 : 1,
    a.address.includes(':') ? 1 : 0,
    a.prefixBits,
  ];
  return addresses
    .filter(({ address }) => !nonForwardable.includes(address) && specialPurpose.includes(address))
    .map((address) => ({ address, rank: rank(address) }))
    .sort((a, b) => compareRanks(a.rank, b.rank))
    .map(({ address }) => address);
}

function compareRanks(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((value, index) => value !== b[index]);
  return at < 0 ? 0 : (a[at] ?? 0) - (b[at] ?? 0);
}

/** Alternatives in the log line. A machine with containers has dozens. */
const namedAlternatives = 3;

function reasonFor(
  best: NetworkAddress,
  others: readonly NetworkAddress[],
  { defaultInterface, containerAddresses = [] }: AdvertiseQuestion,
): string {
  let role = '';
  if (best.interface === defaultInterface) role = ', which has the default route';
  else if (containerAddresses.includes(best.address))
    role = ", which the container's host name resolves to";
  const reason = `private address of interface ${best.interface}${role}`;
  if (others.length === 0) return reason;
  const named = others
    .slice(0, namedAlternatives)
    .map((other) => `${other.address} of ${other.interface}`)
    .join(', ');
  const more = others.length - namedAlternatives;
  return `${reason}; choose another with -advertise: ${named}${more > 0 ? ` and ${more} more` : ''}`;
}
