import { formatGoDuration } from '@tserf/core/internal';
import type { ClusterStatus, ServiceSummary } from '../status/protocol.js';
import type { EntryFields, RecordedEntry } from './entry.js';

/** What the timeline last said about the status. */
export interface RecordedStatus {
  /** The names of each node's warnings when it was last seen alive. */
  readonly warnings: ReadonlyMap<string, readonly string[]>;
  /** When each current outage began. */
  readonly outages: ReadonlyMap<string, number>;
}

type Status = Pick<ClusterStatus, 'atMs' | 'nodes' | 'services'>;

const limits = { nodes: 100, explainedNodes: 3 };

/**
 * Returns the entries for the warnings and outages that have begun or ended. `isPending` means that
 * an outage may be confirmed by time alone.
 */
export function statusChanges(before: RecordedStatus, status: Status) {
  const warnings = warningChanges(before.warnings, status);
  const outages = outageChanges(before.outages, status);
  return {
    recorded: { warnings: warnings.current, outages: outages.current },
    entries: [...warnings.entries, ...outages.entries],
    isPending: status.services.some(
      ({ name, state }) => state === 'outage' && !outages.current.has(name),
    ),
  };
}

/** Returns the warnings and outages that an earlier run of the agent has left open. */
export function openIn(
  entries: readonly (Pick<RecordedEntry, 'at' | 'name' | 'nodes'> & { readonly type: string })[],
): RecordedStatus {
  const warnings = new Map<string, readonly string[]>();
  const outages = new Map<string, number>();
  for (const { at, type, name = '', nodes } of entries.toSorted(
    (one, other) => one.at - other.at,
  )) {
    if (type === 'outage') outages.set(name, at);
    if (type === 'outage-ended') outages.delete(name);
    for (const node of type === 'warning' || type === 'resolved' ? nodes : []) {
      const others = (warnings.get(node) ?? []).filter((each) => each !== name);
      warnings.set(node, type === 'warning' ? [...others, name] : others);
    }
  }
  return { warnings, outages };
}

function warningChanges(before: RecordedStatus['warnings'], { nodes }: Status) {
  const current = new Map<string, readonly string[]>();
  /** Nodes with the same change share an entry. */
  const entries = new Map<string, EntryFields & { readonly nodes: string[] }>();
  const note = (type: 'warning' | 'resolved', name: string, node: string, Reason?: string) => {
    const entry = { kind: 'node', type, name, facts: Reason ? { Reason } : {} } as const;
    entries.getOrInsert(JSON.stringify(entry), { ...entry, nodes: [] }).nodes.push(node);
  };
  for (const { name: node, isAlive, warnings } of nodes) {
    const had = before.get(node) ?? [];
    const has = isAlive ? warnings.map(({ name }) => name) : had;
    current.set(node, has);
    for (const { name, message } of warnings)
      if (!had.includes(name)) note('warning', name, node, message);
    for (const name of had) if (!has.includes(name)) note('resolved', name, node);
  }
  return { current, entries: entries.values() };
}

function outageChanges(before: RecordedStatus['outages'], { atMs, services }: Status) {
  const current = new Map<string, number>();
  const entries: EntryFields[] = [];
  for (const service of services) {
    const { name, state, sinceMs, isInGrace } = service;
    const beganMs = before.get(name);
    const nodes = service.nodes.slice(0, limits.nodes).map(({ node }) => node);
    if (beganMs === undefined) {
      if (state !== 'outage' || isInGrace) continue;
      current.set(name, sinceMs);
      const facts = { Reason: reasonOf(service) };
      entries.push({ kind: 'node', type: 'outage', at: sinceMs, name, nodes, facts });
    } else if (['outage', 'unknown', 'starting'].includes(state)) current.set(name, beganMs);
    else entries.push({ ...ended(name, atMs - beganMs, state), nodes });
  }
  for (const [name, beganMs] of before)
    if (!services.some((service) => service.name === name))
      entries.push(ended(name, atMs - beganMs, 'removed'));
  return { current, entries };
}

function ended(name: string, lastedMs: number, state: string): EntryFields {
  const Lasted = formatGoDuration(Math.max(1, Math.round(lastedMs / 1_000)) * 1_000);
  return { kind: 'node', type: 'outage-ended', name, facts: { Lasted, Now: state } };
}

function reasonOf({ nodes }: ServiceSummary): string {
  const explained = nodes
    .slice(0, limits.explainedNodes)
    .map(({ node, state, reason }) => `${state} on ${node}${reason ? ` (${reason})` : ''}`);
  const more = nodes.length - explained.length;
  return [...explained, ...(more > 0 ? [`${more} more nodes`] : [])].join(', ');
}
