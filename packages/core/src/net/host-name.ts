import { AddressError } from '../common/host-port.js';
import { withRemedy } from '../common/remedy.js';

/**
 * Whether a string is a valid host name, so that ` 10.0.0.1` or `a/b` is never sent to a DNS
 * server. A numeric last label is also rejected, because some resolvers parse `127.1` as an IPv4
 * address.
 */
export function isHostName(text: string): boolean {
  const name = text.endsWith('.') ? text.slice(0, -1) : text;
  if (name.length === 0 || name.length > 253) return false;
  const labels = name.split('.');
  return labels.every(isLabel) && !/^(\d+|0[xX][\da-fA-F]*)$/.test(labels.at(-1) ?? '');
}

/**
 * Whether a string is a valid DNS label. Underscores are accepted because they are used in
 * practice, although host names may not contain them.
 */
function isLabel(label: string): boolean {
  return /^[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$/.test(label);
}

export function unknownHost(host: string, cause?: unknown): AddressError {
  return withRemedy(
    new AddressError(`lookup ${host}: no such host`, { cause }),
    'use an IP address, or a name that this host can resolve',
  );
}
