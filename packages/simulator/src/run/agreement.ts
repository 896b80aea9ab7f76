import { type MemberStatus, type SerfMember, type Tags, unfitTag } from '@tserf/core/pure';
import type { Host } from '../host/host.js';

/**
 * Returns the first difference between the views of the running nodes, or between a view and the
 * actual state, or `undefined` if there is none. Every node must list each running node as alive,
 * with its real address, tags and incarnation. Stopped nodes must be failed or left, with the same
 * status everywhere. All nodes must have delivered the same events.
 */
export function firstDisagreement(hosts: Iterable<Host>): string | undefined {
  const all = [...hosts];
  const running = all.filter((host) => host.isUp);
  const missing = missingEvent(running);
  if (missing !== undefined) return missing;
  const isRunning = new Set(running.map(({ name }) => name));
  const statusOfGone = new Map<string, { readonly status: MemberStatus; readonly by: string }>();
  for (const viewer of running) {
    for (const subject of running) {
      const problem = problemWith(viewer, subject);
      if (problem !== undefined) return `${viewer.name}'s view of ${subject.name}: ${problem}`;
    }
    for (const member of viewer.node.members()) {
      if (isRunning.has(member.name)) continue;
      const problem = problemWithGone(viewer, member, statusOfGone);
      if (problem !== undefined)
        return `${viewer.name}'s view of ${member.name}, which is gone: ${problem}`;
    }
  }
  return undefined;
}

/**
 * Finds an event that some running nodes have delivered and others haven't. Every event must reach
 * all nodes, by gossip or push/pull.
 */
function missingEvent(running: readonly Host[]): string | undefined {
  const all = new Set(running.flatMap((host) => [...host.application.delivered]));
  for (const host of running) {
    if (host.application.delivered.size === all.size) continue;
    for (const event of all) {
      if (!host.application.delivered.has(event))
        return `${host.name} has not delivered the event ${event}`;
    }
  }
  return undefined;
}

function problemWith(viewer: Host, subject: Host): string | undefined {
  const seen = viewer.node.member(subject.name);
  if (seen === undefined) return 'unknown';
  if (seen.status !== 'alive') return `${seen.status}, but it is running`;
  const { host: address, port } = subject.endpoint;
  if (seen.address !== address || seen.port !== port) {
    return `at ${seen.address}:${seen.port}, but it is at ${address}:${port}`;
  }
  const unfitness = subject.node.local.tags[unfitTag];
  const tags = { ...subject.tags, ...(unfitness && { [unfitTag]: unfitness }) };
  if (!haveSameTags(seen.tags, tags)) {
    return `tags ${JSON.stringify(seen.tags)}, but they are ${JSON.stringify(tags)}`;
  }
  const held = viewer.node.membership.member(subject.name);
  const own = subject.node.membership.member(subject.name);
  if (held?.incarnation !== own?.incarnation) {
    return `incarnation ${held?.incarnation}, but it is at ${own?.incarnation}`;
  }
  return held?.state === 'alive' ? undefined : `${held?.state} in the membership layer`;
}

function problemWithGone(
  viewer: Host,
  { name, status }: SerfMember,
  known: Map<string, { readonly status: MemberStatus; readonly by: string }>,
): string | undefined {
  if (status !== 'failed' && status !== 'left') return status;
  const first = known.get(name);
  if (first === undefined) known.set(name, { status, by: viewer.name });
  else if (first.status !== status) return `${status}, but ${first.by} says ${first.status}`;
  return undefined;
}

function haveSameTags(one: Tags, other: Tags): boolean {
  const keys = Object.keys(one);
  return keys.length === Object.keys(other).length && keys.every((key) => one[key] === other[key]);
}
