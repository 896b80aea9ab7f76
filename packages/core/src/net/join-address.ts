import { AddressError, splitHostPort } from '../common/host-port.js';

/** An entry of a join list: `[name/]host[:port]` (protocol/membership §18). */
export interface JoinAddress {
  /** The expected name of the member; may be empty. */
  readonly node: string;
  /** An IP address or a host name. If it is empty, the lookup fails. */
  readonly host: string;
  readonly port: number;
}

/**
 * Parses an entry of a join list. The default port is this node's own, because a cluster usually
 * shares one port. Throws an AddressError with Serf's message.
 */
export function parseJoinAddress(text: string, defaultPort: number): JoinAddress {
  const slash = text.indexOf('/');
  if (slash === 0) throw new AddressError('empty node name provided');
  const node = slash < 0 ? '' : text.slice(0, slash);
  const { host, port } = splitHostPort(withPort(text.slice(slash + 1), defaultPort));
  return { node, host, port: parsePort(port) };
}

/**
 * Appends the default port if the address has none. An unbracketed IPv6 address contains several
 * colons but no port.
 */
function withPort(text: string, defaultPort: number): string {
  if (hasPort(text)) return text;
  const bare = text.replace(/^[[\]]+|[[\]]+$/g, '');
  return bare.includes(':') ? `[${bare}]:${defaultPort}` : `${bare}:${defaultPort}`;
}

function hasPort(text: string): boolean {
  if (text.lastIndexOf('[') === 0) return text.lastIndexOf(':') > text.lastIndexOf(']');
  return text.split(':').length === 2;
}

function parsePort(text: string): number {
  if (!/^\d+$/.test(text)) {
    throw new AddressError(`strconv.ParseUint: parsing "${text}": invalid syntax`);
  }
  const port = Number(text);
  if (port > 65_535) {
    throw new AddressError(`strconv.ParseUint: parsing "${text}": value out of range`);
  }
  return port;
}
