import { isIP } from 'node:net';
import { addressBytes, addressText } from '../wire/endpoint.js';

/**
 * Normalizes an IP address to the form used in an Endpoint: IPv4-mapped addresses become IPv4, and
 * IPv6 is compressed and loses its zone. Returns `undefined` if the string isn't an IP address.
 */
export function canonicalIp(text: string): string | undefined {
  const plain = isIP(text) === 6 ? text.replace(/%.*$/, '') : text;
  return isIP(plain) === 0 ? undefined : addressText(addressBytes(plain, 'short'));
}

/** Normalizes a sender's address. A dual-stack socket reports IPv4 as `::ffff:a.b.c.d`. */
export function sourceHost(address: string): string {
  if (!address.includes(':')) return address;
  if (address.startsWith('::ffff:') && address.includes('.')) return address.slice(7);
  const zone = address.indexOf('%');
  return zone < 0 ? address : address.slice(0, zone);
}
