import { OperationError } from '@tserf/core/internal';
import { canonicalNetwork } from '../network/addresses.js';
import { allPorts, hasPorts, type Ports, protocolName } from '../network/ports.js';
import type { Peer, Permission } from './group.js';

export interface PermissionText {
  readonly direction: 'in' | 'out';
  /** `tcp`, `udp`, `icmp`, `all`, or a number. */
  readonly protocol: string;
  /** A port or range, such as `22` or `7000-8000`. Required for TCP and UDP. */
  readonly ports: string | undefined;
  /** An address, a network, the ID of a group or of a prefix list, or `self`. */
  readonly peer: string;
}

/**
 * Parses a rule from user input. `self` is the ID of the group that the rule is for. Throws
 * `OperationError` (`INVALID`) for an invalid port or network.
 */
export function parsePermission(text: PermissionText, self: string): Permission {
  const protocol = protocolName(text.protocol);
  return {
    direction: text.direction,
    protocol,
    ports: parsePorts(protocol, text.ports),
    peer: parsePeer(text.peer, self),
  };
}

function parsePorts(protocol: string, text: string | undefined): Ports {
  if (!hasPorts(protocol)) {
    if (text === undefined) return allPorts;
    throw new OperationError('INVALID', `the protocol "${protocol}" has no ports`);
  }
  const [, first = '', last = first] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text ?? '') ?? [];
  const ports = { first: Number(first), last: Number(last) };
  if (first !== '' && ports.first <= ports.last && ports.last <= allPorts.last) return ports;
  const message = text === undefined ? 'no port was specified' : `invalid port "${text}"`;
  throw new OperationError('INVALID', message, { remedy: 'examples: 22, 7000-8000' });
}

function parsePeer(text: string, self: string): Peer {
  if (text === 'self') return { type: 'group', id: self };
  if (text.startsWith('sg-')) return { type: 'group', id: text };
  if (text.startsWith('pl-')) return { type: 'prefix-list', id: text };
  return { type: 'network', cidr: parseNetwork(text) };
}

/**
 * Validates a network or single address and normalizes it the way AWS does. Throws
 * `OperationError`.
 */
export function parseNetwork(text: string): string {
  try {
    return canonicalNetwork(text);
  } catch (cause) {
    const remedy = 'examples: 203.0.113.7, 10.0.0.0/8, 2001:db8::/32';
    throw new OperationError('INVALID', `invalid network "${text}"`, { cause, remedy });
  }
}
