import { addressBytes, shortForm } from './endpoint.js';

export interface Network {
  /** 4 bytes for IPv4, 16 for IPv6. */
  readonly base: Uint8Array;
  readonly prefixBits: number;
}

/**
 * A set of networks in CIDR notation (`10.0.0.0/8`) or single addresses. IPv4 and IPv6 are
 * distinct, and an IPv4-mapped address counts as IPv4.
 */
export class Networks {
  readonly #networks: readonly Network[];

  /** Throws a RangeError for an invalid network. */
  constructor(texts: readonly string[]) {
    this.#networks = texts.map(parseNetwork);
  }

  /** Whether an address of 4 or 16 bytes is in one of the networks. */
  contains(address: Uint8Array): boolean {
    const short = shortForm(address);
    return this.#networks.some((network) => contains(network, short));
  }

  /** Like `contains`, but takes a string. Returns false if it isn't an IP address. */
  includes(host: string): boolean {
    const address = parseAddress(host);
    return address !== undefined && this.contains(address);
  }
}

/** Throws a RangeError for an invalid network. */
export function parseNetwork(text: string): Network {
  const [, host = '', prefix] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const base = parseAddress(host);
  // The first 96 bits of an IPv4-mapped address are always the same.
  const mappedBits = base?.length === 4 && host.includes(':') ? 96 : 0;
  const longest = (base?.length ?? 0) * 8;
  const prefixBits = prefix === undefined ? longest : Number(prefix) - mappedBits;
  if (base !== undefined && prefixBits >= 0 && prefixBits <= longest) return { base, prefixBits };
  throw new RangeError(`invalid network "${text}" (examples: 10.0.0.0/8, fd00::/8, 10.0.0.5)`);
}

function parseAddress(host: string): Uint8Array | undefined {
  try {
    return addressBytes(host, 'short');
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return undefined;
  }
}

function contains({ base, prefixBits }: Network, address: Uint8Array): boolean {
  if (address.length !== base.length) return false;
  const wholeBytes = prefixBits >> 3;
  for (let index = 0; index < wholeBytes; index += 1) {
    if (address[index] !== base[index]) return false;
  }
  const restBits = prefixBits & 7;
  if (restBits === 0) return true;
  const mask = 0xff << (8 - restBits);
  return ((address[wholeBytes] ?? 0) & mask) === ((base[wholeBytes] ?? 0) & mask);
}

/**
 * Addresses that are never forwarded to other machines (protocol/agent §6.4 step 2). An IPv4-mapped
 * address counts as IPv4.
 */
export const nonForwardable = new Networks([
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '240.0.0.0/4',
  '::1/128',
  '::/128',
  '2001::/23',
  '2001:db8::/32',
  '2001:10::/28',
  'fe80::/10',
]);

/** The special-purpose addresses of RFC 6890, which are not public (protocol/agent §6.4 step 4). */
export const specialPurpose = new Networks([
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '192.88.99.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '240.0.0.0/4',
  '::1/128',
  '::/128',
  '64:ff9b::/96',
  '100::/64',
  '2001::/16',
  '2002::/16',
  'fc00::/7',
  'fe80::/10',
]);

/** Whether `host` is the wildcard address. */
export function isUnspecifiedHost(host: string): boolean {
  return host === '' || host === '0.0.0.0' || host === '::';
}

/** Whether an address of 4 or 16 bytes can be reached from the internet. */
export function isPublicAddress(address: Uint8Array): boolean {
  return !specialPurpose.contains(address);
}
