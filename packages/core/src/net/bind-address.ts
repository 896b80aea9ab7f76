import { lookup } from 'node:dns/promises';
import { AddressError, isMissingPort, parsePort, splitHostPort } from '../common/host-port.js';
import { withRemedy } from '../common/remedy.js';
import { isHostName, unknownHost } from './host-name.js';
import {
  interfaceExists,
  type NetworkAddress,
  networkAddresses,
  networkInterfaces,
} from './interfaces.js';
import { canonicalIp } from './ip.js';

/** The default gossip port, for both TCP and UDP. */
const defaultGossipPort = 7_946;

/** A bind or advertise address. `host` is an IP address, or empty for all interfaces. */
export interface BindAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * Parses `host`, `host:port` or `:port` as Serf does for `-bind` and `-advertise` (protocol/agent
 * §6.1). The default port is 7946. Throws an AddressError.
 */
export function parseBindAddress(text: string, what: 'bind' | 'advertise' = 'bind'): BindAddress {
  try {
    const { host, port } = splitWithDefaultPort(text);
    return { host, port: parsePort(port) };
  } catch (cause) {
    throw invalid(what, cause);
  }
}

/**
 * Like `parseBindAddress`, but also resolves a host name, preferring IPv4. Rejects with an
 * AddressError.
 */
export async function resolveBindAddress(
  text: string,
  what: 'bind' | 'advertise' = 'bind',
): Promise<BindAddress> {
  const { host, port } = parseBindAddress(text, what);
  try {
    return { host: await resolveHost(host), port };
  } catch (cause) {
    throw invalid(what, cause);
  }
}

function invalid(what: string, cause: unknown): unknown {
  if (!(cause instanceof AddressError)) return cause;
  return new AddressError(`Invalid ${what} address: ${cause.message}`, { cause });
}

function splitWithDefaultPort(text: string): { host: string; port: string } {
  try {
    return splitHostPort(text, defaultGossipPort);
  } catch (error) {
    if (!isMissingPort(error)) throw error;
    return splitHostPort(`${text}:${defaultGossipPort}`, defaultGossipPort);
  }
}

async function resolveHost(host: string): Promise<string> {
  if (host === '') return '';
  const literal = canonicalIp(host);
  if (literal !== undefined) return literal;
  if (!isHostName(host)) throw unknownHost(host);
  try {
    const found = await lookup(host, { all: true, verbatim: true });
    const best = found.find(({ family }) => family === 4) ?? found[0];
    const address = best && canonicalIp(best.address);
    if (address !== undefined) return address;
  } catch (cause) {
    throw unknownHost(host, cause);
  }
  throw unknownHost(host);
}

export interface InterfaceBindAddress extends BindAddress {
  /**
   * True if the address was picked from the interface (which is logged), false if it was
   * configured.
   */
  readonly picked: boolean;
}

/**
 * The address to bind when an interface is configured (protocol/agent §6.3). When `bind` is
 * 0.0.0.0, it is the first address of the interface that is not link-local. Otherwise `bind` must
 * be an address of the interface. Throws an AddressError with Serf's message.
 */
export function interfaceBindAddress(
  name: string,
  bind: BindAddress,
  all: readonly NetworkAddress[] = networkAddresses(),
): InterfaceBindAddress {
  const own = all.filter((address) => address.interface === name).map(({ address }) => address);
  if (own.length === 0) throw interfaceError(withoutAddresses(name));

  if (bind.host === '0.0.0.0') {
    const first = own.find((address) => !isLinkLocal(address));
    if (first !== undefined) return { host: first, port: bind.port, picked: true };
    throw interfaceError(`Failed to find usable address for interface '${name}'`);
  }
  if (own.includes(bind.host)) return { ...bind, picked: false };
  throw withRemedy(
    new AddressError(`Interface '${name}' has no '${bind.host || '<nil>'}' address`),
    "omit the address to bind to the interface's own address",
  );
}

function interfaceError(message: string): AddressError {
  const remedy = `available interfaces: ${Object.keys(networkInterfaces()).join(', ')}`;
  return withRemedy(new AddressError(message), remedy);
}

function withoutAddresses(name: string): string {
  return interfaceExists(name)
    ? `Interface '${name}' has no addresses`
    : 'Invalid network interface: route ip+net: no such network interface';
}

function isLinkLocal(address: string): boolean {
  return address.startsWith('169.254.') || /^fe[89ab]/i.test(address);
}
