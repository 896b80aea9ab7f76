import type { Answer, Question } from 'dns-packet';

/** The mDNS service of one agent (protocol/agent §9). */
export interface Service {
  /** `_serf_CLUSTER._tcp.local`, the name by which members of the cluster find each other. */
  readonly name: string;
  readonly instance: string;
  readonly hostName: string;
  /** The advertised gossip address. */
  readonly host: string;
  readonly port: number;
  readonly description: string;
}

export interface MdnsServiceFacts {
  readonly cluster: string;
  readonly node: string;
  /** The host name of this machine. */
  readonly machine: string;
  readonly host: string;
  readonly port: number;
}

/** How long a record may be cached, in seconds. */
const ttl = 120;
const maxLabelBytes = 63;
const maxNameBytes = 253;
const allServices = '_services._dns-sd._udp.local';

/**
 * Discovery cannot start, because no network interface is usable or the cluster name does not fit
 * in a DNS record.
 */
export class DiscoveryError extends Error {
  override readonly name = 'DiscoveryError';
}

/** @throws {DiscoveryError} If the cluster name does not fit in a DNS name. */
export function serviceName(cluster: string): string {
  const name = `_serf_${cluster}._tcp.local`;
  const labels = name.split('.');
  if (labels.includes('') || labels.some((label) => Buffer.byteLength(label) > maxLabelBytes)) {
    throw new DiscoveryError(
      `the cluster name '${cluster}' cannot be used in a DNS name: use at most ${maxLabelBytes - '_serf_'.length} bytes, without dots`,
    );
  }
  return name;
}

/** @throws {DiscoveryError} If the cluster name does not fit in a DNS name. */
export function service({ cluster, node, machine, host, port }: MdnsServiceFacts): Service {
  const name = serviceName(cluster);
  return {
    name,
    instance: `${sanitize(node, maxNameBytes - name.length - 1)}.${name}`,
    hostName: sanitize(machine, maxNameBytes),
    host,
    port,
    description: `Serf '${cluster}' cluster`,
  };
}

/**
 * Returns the answers to a question (see the table in protocol/agent §9), or an empty list if the
 * question is about another service.
 */
export function answersTo(question: Question, service: Service): Answer[] {
  const { name } = question;
  // The library's types omit `ANY`, but its decoder returns it.
  const type: string = question.type;
  const asks = (...types: readonly string[]) => type === 'ANY' || types.includes(type);
  if (isSameName(name, service.name)) {
    return asks('PTR') ? [pointer(service.name, service.instance), ...instance(service)] : [];
  }
  if (isSameName(name, allServices)) return asks('PTR') ? [pointer(allServices, service.name)] : [];
  if (isSameName(name, service.instance)) {
    if (type === 'ANY') return instance(service);
    if (type === 'SRV') return [location(service), address(service)];
    if (type === 'TXT') return [text(service)];
  }
  const own = address(service);
  return (isSameName(name, service.instance) || isSameName(name, service.hostName)) &&
    asks(own.type)
    ? [own]
    : [];
}

/** DNS names are case-insensitive, and the trailing dot is optional. */
export function isSameName(a: string, b: string): boolean {
  return canonical(a) === canonical(b);
}

function canonical(name: string): string {
  return name.replace(/\.$/, '').toLowerCase();
}

function instance(service: Service): Answer[] {
  return [location(service), address(service), text(service)];
}

function pointer(name: string, data: string): Answer {
  return { type: 'PTR', name, ttl, class: 'IN', data };
}

function location({ instance: name, hostName: target, port }: Service): Answer {
  return { type: 'SRV', name, ttl, class: 'IN', data: { priority: 10, weight: 1, port, target } };
}

function address({ hostName: name, host: data }: Service): Answer & { type: 'A' | 'AAAA' } {
  return { type: data.includes(':') ? 'AAAA' : 'A', name, ttl, class: 'IN', data };
}

function text({ instance: name, description }: Service): Answer {
  return { type: 'TXT', name, ttl, class: 'IN', data: [description] };
}

/**
 * Sanitizes a string for use in a DNS name by truncating long labels and dropping empty ones. (Serf
 * stops responding to queries if its node name is not a valid DNS name.)
 */
function sanitize(text: string, maxBytes: number): string {
  const labels: string[] = [];
  let usedBytes = 0;
  for (const label of text.split('.')) {
    const fits = truncate(label, Math.min(maxLabelBytes, maxBytes - usedBytes));
    if (fits === '') continue;
    labels.push(fits);
    usedBytes += Buffer.byteLength(fits) + 1;
  }
  return labels.length === 0 ? 'node' : labels.join('.');
}

function truncate(text: string, maxBytes: number): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(Math.max(0, maxBytes)));
  return text.slice(0, read);
}
