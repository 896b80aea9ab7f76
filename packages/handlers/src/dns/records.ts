import { isIPv4 } from 'node:net';
import { addressBytes } from '@tserf/agent/experimental';
import { mayBeDown, publishedPorts } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import type { Answer } from 'dns-packet';
import { groupBy } from '../shared/group-by.js';
import { drainFilter } from '../shared/pool/drain.js';
import type { Options } from './options.js';
import { maxTxtBytes } from './wire.js';

/** A DNS record. Its data uses zone file syntax, except that TXT strings are unquoted. */
export interface ZoneRecord {
  /** Lowercase, without the trailing dot. */
  readonly name: string;
  readonly type: 'A' | 'AAAA' | 'SRV' | 'TXT' | 'PTR';
  readonly data: string;
}

type RecordOptions = Pick<Options, 'zone' | 'port_tag' | 'services'>;

export interface ClusterRecords {
  readonly records: readonly ZoneRecord[];
  /** Log messages about members and roles that got no DNS name. */
  readonly problems: readonly string[];
}

/** In the name of an SRV record, this includes the underscore. */
const maxLabelLength = 63;

/**
 * Builds the records for all live members:
 *
 * - `NODE.node.ZONE`: the address, and one TXT record per tag
 * - `ROLE.ZONE`: the addresses of all members with this role whose service is up and not drained
 * - `_ROLE._tcp.ZONE`: SRV records with those members' names and service ports
 * - `_SERVICE._tcp.ZONE`: the same for each service whose port is published
 * - a PTR record for each address
 *
 * The result doesn't depend on the order of the members, so all agents agree.
 */
export function recordsOf(members: readonly SerfMember[], options: RecordOptions): ClusterRecords {
  const { zone } = options;
  const alive = members.filter(({ status }) => status === 'alive');
  const serving = servingMembers(alive, options);
  const nodes = assignLabels(alive.map(({ name }) => name));
  const roles = assignLabels(alive.flatMap(({ tags }) => tags['role'] || []));
  const records = new Map<string, ZoneRecord>();
  const add = (name: string, type: ZoneRecord['type'], data: string) => {
    const record = { name, type, data };
    records.set(recordText(record), record);
  };

  for (const member of alive) {
    const { name, address, tags } = member;
    const node = nodes.labels.get(name);
    const role = serving.has(member) ? roles.labels.get(tags['role'] ?? '') : undefined;
    const type = isIPv4(address) ? 'A' : 'AAAA';
    if (role !== undefined) add(`${role}.${zone}`, type, address);
    if (node === undefined) continue;
    const host = `${node}.node.${zone}`;
    add(host, type, address);
    add(reverseName(address), 'PTR', host);
    for (const [key, value] of Object.entries(tags)) {
      const text = `${key}=${value}`;
      if (Buffer.byteLength(text) <= maxTxtBytes) add(host, 'TXT', text);
    }
    const port = rolePortOf(member, options);
    if (role !== undefined && role.length < maxLabelLength && port !== undefined)
      add(`_${role}._tcp.${zone}`, 'SRV', `0 0 ${port} ${host}`);
  }
  const roleNames = new Set([...records.values()].map(({ name }) => name));
  const published = publishedServers(alive);
  const services = assignLabels(published.map(({ service }) => service));
  for (const { service, member, port } of published) {
    const label = services.labels.get(service);
    const node = nodes.labels.get(member.name);
    const name = `_${label}._tcp.${zone}`;
    if (label === undefined || node === undefined || roleNames.has(name)) continue;
    if (label.length < maxLabelLength) add(name, 'SRV', `0 0 ${port} ${node}.node.${zone}`);
  }
  return {
    records: [...records.values()],
    problems: [
      ...nodes.problems.map((text) => `member ${text}`),
      ...roles.problems.map((text) => `role ${text}`),
      ...services.problems.map((text) => `service ${text}`),
    ],
  };
}

/** Returns the members that should be listed under their role's DNS name. */
function servingMembers(alive: readonly SerfMember[], options: RecordOptions): Set<SerfMember> {
  const byRole = groupBy(alive, ({ tags }) => tags['role'] ?? '');
  const serving = [...byRole].flatMap(([role, members]) => {
    const service = serviceOf(role, options);
    // Where others publish a port, a member without one runs only the app's workers.
    const isPublished = members.some(({ tags }) => publishedPorts(tags).has(service ?? role));
    const servers = members.filter((member) => !isPublished || rolePortOf(member, options));
    return usable(servers, service, service ?? role);
  });
  return new Set(serving);
}

/** Returns the published ports that should get requests. */
function publishedServers(alive: readonly SerfMember[]) {
  const all = alive.flatMap((member) =>
    [...publishedPorts(member.tags)].map(([service, port]) => ({ member, service, port })),
  );
  return [...groupBy(all, ({ service }) => service)].flatMap(([service, servers]) => {
    const members = servers.map(({ member }) => member);
    const serving = new Set(usable(members, service, service));
    return servers.filter(({ member }) => serving.has(member));
  });
}

/**
 * Leaves out the members that are drained or whose check is failing, but never all of them, because
 * resolvers cache negative answers.
 */
function usable(members: readonly SerfMember[], service: string | undefined, check: string) {
  const isDrained = drainFilter(members, service);
  const undrained = members.filter((member) => !isDrained(member));
  const candidates = undrained.length > 0 ? undrained : members;
  const up = candidates.filter(({ tags }) => !mayBeDown(tags, check));
  return up.length > 0 ? up : candidates;
}

function serviceOf(role: string, { services }: RecordOptions): string | undefined {
  return Object.hasOwn(services, role) ? services[role] : undefined;
}

function rolePortOf({ tags }: SerfMember, options: RecordOptions): number | undefined {
  const role = tags['role'] ?? '';
  return (
    portOf(tags[options.port_tag]) ?? publishedPorts(tags).get(serviceOf(role, options) ?? role)
  );
}

/** Formats a record as `web-1.node.cluster.internal A 10.0.0.1`. */
export function recordText({ name, type, data }: ZoneRecord): string {
  return `${name} ${type} ${data}`;
}

/** Returns the most specific zone that contains a name. */
export function zoneOf(name: string, zones: readonly string[]): string | undefined {
  return zones
    .filter((zone) => name === zone || name.endsWith(`.${zone}`))
    .sort((a, b) => b.length - a.length)[0];
}

/** Converts a record to the packet library's format. */
export function answerOf({ name, type, data }: ZoneRecord, ttl: number): Answer {
  if (type === 'TXT') return { name, type, ttl, data: [Buffer.from(data)] };
  if (type !== 'SRV') return { name, type, ttl, data };
  const [priority, weight, port, target = ''] = data.split(' ');
  return {
    name,
    type,
    ttl,
    data: { priority: Number(priority), weight: Number(weight), port: Number(port), target },
  };
}

/** The inverse of `answerOf`. Returns undefined for records that `recordsOf` never produces. */
export function recordOf(answer: Answer): ZoneRecord | undefined {
  const name = answer.name.toLowerCase();
  switch (answer.type) {
    case 'A':
    case 'AAAA':
    case 'PTR':
      return { name, type: answer.type, data: answer.data.toLowerCase() };
    case 'SRV': {
      const { priority = 0, weight = 0, port, target } = answer.data;
      return { name, type: 'SRV', data: `${priority} ${weight} ${port} ${target.toLowerCase()}` };
    }
    case 'TXT': {
      const [text, ...others] = [answer.data].flat();
      if (text === undefined || others.length > 0) return undefined;
      return { name, type: 'TXT', data: text.toString() };
    }
    default:
      return undefined;
  }
}

/**
 * Assigns a DNS label to each name by lowercasing it, replacing invalid characters with `-`, and
 * truncating it to 63 characters. If two names map to the same label, a name that needed no change
 * wins. Otherwise the first in alphabetical order does.
 */
function assignLabels(names: readonly string[]) {
  const labels = new Map<string, string>();
  const owners = new Map<string, string>();
  const problems: string[] = [];
  const all = [...new Set(names)].map((name) => ({ name, label: labelOf(name) }));
  const unchanged = all.filter(({ name, label }) => name === label);
  const changed = all.filter(({ name, label }) => name !== label);
  changed.sort((a, b) => (a.name < b.name ? -1 : 1));
  for (const { name, label } of [...unchanged, ...changed]) {
    const owner = owners.get(label);
    if (label === '') {
      problems.push(`'${name}' has no DNS name, because it contains no ASCII letters or digits`);
    } else if (owner !== undefined) {
      problems.push(
        `'${name}' has no DNS name, because '${owner}' already has the name '${label}'; rename one of them`,
      );
    } else {
      owners.set(label, name);
      labels.set(name, label);
    }
  }
  return { labels, problems };
}

/** Converts a name to a DNS label. Returns an empty string if it has no usable characters. */
export function labelOf(name: string): string {
  const label = name.toLowerCase().replaceAll(/[^a-z0-9-]/gu, '-');
  return label.replace(/^-+/, '').slice(0, maxLabelLength).replace(/-+$/, '');
}

export function portOf(tag: string | undefined): number | undefined {
  const port = /^\d{1,5}$/.test(tag ?? '') ? Number(tag) : 0;
  return port >= 1 && port <= 65_535 ? port : undefined;
}

/** Returns the reverse lookup name of an address, such as `1.0.0.10.in-addr.arpa`. */
function reverseName(address: string): string {
  if (isIPv4(address)) return `${address.split('.').reverse().join('.')}.in-addr.arpa`;
  const digits = [...Buffer.from(addressBytes(address, 'short')).toString('hex')];
  return `${digits.reverse().join('.')}.ip6.arpa`;
}
