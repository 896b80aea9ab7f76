/** An inclusive range of ports. */
export interface Ports {
  readonly first: number;
  readonly last: number;
}

export const allPorts: Ports = { first: 0, last: 65_535 };

export function containsPorts(outer: Ports, inner: Ports): boolean {
  return outer.first <= inner.first && inner.last <= outer.last;
}

/**
 * Splits `whole` at the boundaries of `ranges`, so that each piece lies entirely inside or outside
 * each range.
 */
export function splitPorts(whole: Ports, ranges: readonly Ports[]): Ports[] {
  const starts = new Set([whole.first]);
  for (const { first, last } of ranges) {
    for (const start of [first, last + 1]) {
      if (whole.first < start && start <= whole.last) starts.add(start);
    }
  }
  const sorted = [...starts].sort((a, b) => a - b);
  return sorted.map((first, index) => ({ first, last: (sorted[index + 1] ?? whole.last + 1) - 1 }));
}

export function portsText({ first, last }: Ports): string {
  return first === last ? String(first) : `${first}-${last}`;
}

/** Formats a protocol and port range, such as `tcp 22`, `all tcp` or `all traffic`. */
export function trafficText(protocol: string, ports: Ports): string {
  if (protocol === 'all') return 'all traffic';
  if (!hasPorts(protocol)) return protocol;
  return containsPorts(ports, allPorts) ? `all ${protocol}` : `${protocol} ${portsText(ports)}`;
}

export function hasPorts(protocol: string): boolean {
  return protocol === 'tcp' || protocol === 'udp';
}

/** Protocol names, keyed by the number that AWS uses. -1 means all protocols. */
const protocolNames: Readonly<Record<string, string>> = {
  '-1': 'all',
  '1': 'icmp',
  '6': 'tcp',
  '17': 'udp',
  '58': 'icmpv6',
};

export function protocolName(protocol = '-1'): string {
  return protocolNames[protocol] ?? protocol;
}

export function protocolNumber(name: string): string {
  return Object.entries(protocolNames).find(([, known]) => known === name)?.[0] ?? name;
}

/**
 * Converts an AWS rule's port range. -1 or a missing value means all ports, and ICMP rules use
 * these fields for message types.
 */
export function portsOf(protocol: string, first = -1, last = -1): Ports {
  return hasPorts(protocol) && first >= 0 ? { first, last } : allPorts;
}
