import { joinHostPort } from '../common/host-port.js';
import { addressBytes } from '../wire/endpoint.js';
import { isUnspecifiedHost, Networks, nonForwardable, specialPurpose } from '../wire/networks.js';
import type { NetworkAddress } from './interfaces.js';

/**
 * Thrown if there is no address that other members could reach. The message names the option that
 * sets one.
 */
export class AdvertiseError extends Error {
  override readonly name = 'AdvertiseError';
}

/** The address that a node advertises, and why it was chosen (for the log). */
export interface AdvertiseChoice {
  readonly host: string;
  readonly port: number;
  /**
   * 16 bytes if the node is bound to 0.0.0.0. Otherwise, an IPv4 address has 4 bytes, as in Serf
   * (protocol/wire §3).
   */
  readonly address: Uint8Array;
  readonly reason: string;
}

export interface AdvertiseInput {
  /**
   * The configured bind address. If its port is 0, `boundPort` is the port that the system
   * assigned.
   */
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
 * Chooses the address to advertise (protocol/membership §20, protocol/agent §6.2). In order of
 * preference, that is the configured address, the bind address, or the best private address when
 * bound to 0.0.0.0. Loopback is only used if configured explicitly. Throws an AdvertiseError.
 */
export function chooseAdvertise(input: AdvertiseInput): AdvertiseChoice {
  const { bind, boundPort, advertise } = input;
  if (advertise !== undefined) {
    refuseUnspecified(advertise, 'advertise address');
    const port = bind.port === 0 || advertise.port === 0 ? boundPort : advertise.port;
    return choice(advertise.host, port, 'short', 'as configured');
  }
  if (bind.host !== '0.0.0.0') {
    refuseUnspecified(bind, 'bind address');
    return choice(bind.host, boundPort, 'short', 'the bind address');
  }
  const [best, ...others] = privateAddresses(input);
  if (best === undefined) throw new AdvertiseError(noPrivateAddress);
  const reason = reasonFor(best, others, input);
  return choice(best.address, boundPort, 'mapped', reason);
}

/**
 * Returns the local address in the subnet of `peer` if that subnet is on a different interface than
 * the `advertised` address. In that case, the peer may have no route to the advertised address.
 */
export function addressInPeerSubnet(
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
  return near.some((local) => local.interface === own?.interface) ? undefined : near[0];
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

const noPrivateAddress =
  'failed to get final advertise address: no private IP address found, and explicit IP not provided: ' +
  'set one with -advertise (or -bind)';

/**
 * Returns the private addresses that other members can reach, best first (protocol/agent §6.4).
 * Unlike in Serf, the address of a container's host name takes precedence over the default route,
 * because on an overlay network that route goes through a bridge that carries no traffic between
 * containers. So does a network card that is dedicated to a private network.
 */
export function privateAddresses(
  input: Pick<AdvertiseInput, 'addresses' | 'defaultInterface' | 'containerAddresses'>,
): NetworkAddress[] {
  const { addresses, defaultInterface, containerAddresses = [] } = input;
  const preferred = privateNetworkCard(addresses, defaultInterface) ?? defaultInterface;
  const rank = (a: NetworkAddress): number[] => [
    containerAddresses.includes(a.address) ? 0 : 1,
    a.interface === preferred ? 0 : 1,
    a.address.includes(':') ? 1 : 0,
    a.prefixBits,
  ];
  return addresses
    .filter(isPrivate)
    .map((address) => ({ address, rank: rank(address) }))
    .sort((a, b) => compareRanks(a.rank, b.rank))
    .map(({ address }) => address);
}

function isPrivate({ address }: NetworkAddress): boolean {
  return !nonForwardable.includes(address) && specialPurpose.includes(address);
}

/**
 * Returns a network card with only private addresses, if another one has both a public and a
 * private address. On DigitalOcean, the latter only connects the machine to its provider.
 */
function privateNetworkCard(
  addresses: readonly NetworkAddress[],
  defaultInterface: string | undefined,
): string | undefined {
  // A name with a colon, such as eth0:1, is only a label for another address of the same card.
  const cardOf = (each: NetworkAddress) => each.interface.replace(/:.*/, '');
  const ipv4 = addresses.filter(({ address }) => !/:|^(127|169\.254)\./.test(address));
  const publicCards = ipv4.filter((each) => !isPrivate(each)).map(cardOf);
  const privateCards = ipv4.filter(isPrivate).map(cardOf);
  if (!privateCards.some((card) => publicCards.includes(card))) return undefined;
  const dedicated = privateCards.filter((card) => !publicCards.includes(card));
  return (
    dedicated.find((card) => card === defaultInterface) ??
    dedicated.find((card) => /^(eth|en|bond|vlan)/.test(card))
  );
}

function compareRanks(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((value, index) => value !== b[index]);
  return at < 0 ? 0 : (a[at] ?? 0) - (b[at] ?? 0);
}

/** Maximum number of alternatives listed in the log line. A container host can have dozens. */
const namedAlternatives = 3;

function reasonFor(
  best: NetworkAddress,
  others: readonly NetworkAddress[],
  { defaultInterface, containerAddresses = [] }: AdvertiseInput,
): string {
  let role = '';
  if (best.interface === defaultInterface) role = ', which has the default route';
  else if (containerAddresses.includes(best.address))
    role = ", which the container's host name resolves to";
  const reason = `private address of interface ${best.interface}${role}`;
  if (others.length === 0) return reason;
  const named = others
    .slice(0, namedAlternatives)
    .map((other) => `${other.address} on ${other.interface}`)
    .join(', ');
  const more = others.length - namedAlternatives;
  return `${reason}; choose another with -advertise: ${named}${more > 0 ? ` and ${more} more` : ''}`;
}
