import type { Tags } from '@tserf/core';
import { serviceNamePattern } from './down-tag.js';

/** The tag in which a member lists the TCP ports of its services, such as `ports=blog:80,shop:81`. */
export const portsTag = 'ports';

/** Each pool looks up its own port, so the work would grow with the square of the services. */
const parsed = new WeakMap<Tags, { text: string; ports: ReadonlyMap<string, number> }>();

/**
 * Returns the ports in a member's `ports` tag, by service. Invalid entries are skipped, because the
 * tag comes from another node. If a service is listed twice, the last entry counts.
 */
export function publishedPorts(tags: Tags): ReadonlyMap<string, number> {
  const text = tags[portsTag] ?? '';
  const known = parsed.get(tags);
  if (known?.text === text) return known.ports;
  const ports = new Map<string, number>();
  for (const entry of text.split(',')) {
    const [, service = '', port] = /^(.*):(\d{1,5})$/.exec(entry) ?? [];
    if (serviceNamePattern.test(service) && isPort(Number(port))) ports.set(service, Number(port));
  }
  parsed.set(tags, { text, ports });
  return ports;
}

export function isPort(port: number): boolean {
  return Number.isInteger(port) && port >= 1 && port <= 65_535;
}

/** Returns the next value of the tag. New services come last, so that they displace no others. */
export function nextPortsTag(before: string, ports: ReadonlyMap<string, number>): string {
  const ordered = new Map([...publishedPorts({ [portsTag]: before }), ...ports]);
  return [...ordered].flatMap(([name, port]) => (ports.has(name) ? `${name}:${port}` : [])).join();
}
