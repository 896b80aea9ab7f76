import { join } from 'node:path';
import type { NodeSummary } from '@tserf/agent/experimental';
import { downServices, downTag, mayBeDown } from '@tserf/agent/http';
import type { MemberEvent, QueryEvent, SerfMember, Tags, UserEvent } from '@tserf/core';
import { after, joinHostPort, type Timer, within } from '@tserf/core/internal';
import type { Entry } from '../../api/schemas.js';
import { entryId, TimelineFile, type TimelineHost } from './timeline-file.js';

type Fields = Pick<Entry, 'kind' | 'type'> & Partial<Omit<Entry, 'id'>>;

/**
 * During a flood, only the first events and queries of each period are recorded. The rest are just
 * counted.
 */
const flood = { periodMs: 10_000, entries: 50 };

const payloadLimit = 512;

/** A disk that hangs must not block the agent's shutdown. */
const stopLimitMs = 2_000;

/** An event or query that this node sends. */
interface OwnMessage {
  readonly kind: 'event' | 'query';
  readonly name: string;
  readonly payload: string;
}

const memberTypes = {
  'member-leave': 'left',
  'member-failed': 'failed',
  'member-reap': 'removed',
} as const;

/** Passively records the member changes, events and queries that this agent sees. */
export class Recorder {
  onEntry: ((entry: Entry) => void) | undefined;
  readonly #selfName: string;
  readonly #expected = new Set<OwnMessage>();
  /** Separate files keep frequent events or tag changes from displacing node failures. */
  readonly #files: Readonly<Record<'nodes' | 'tags' | 'messages', TimelineFile>>;
  readonly #known = new Map<string, { member: SerfMember; since?: number | undefined }>();
  /** The names of each node's warnings when it was last seen alive. */
  #warnings = new Map<string, readonly string[]>();
  #count = 0;
  #period: { messages: number; readonly timer: Timer } | undefined;

  constructor(dir: string, self: SerfMember, host: TimelineHost) {
    const open = (name: string) => new TimelineFile(join(dir, `${name}.jsonl`), host);
    this.#files = {
      nodes: open('node-timeline'),
      tags: open('tag-timeline'),
      messages: open('message-timeline'),
    };
    this.#selfName = self.name;
    this.#known.set(self.name, { member: self });
    this.add({ kind: 'node', type: 'started', nodes: [self.name] });
  }

  record(event: MemberEvent | UserEvent | QueryEvent): void {
    if (event.type === 'user' || event.type === 'query') this.#recordMessage(event);
    else this.#recordMembers(event);
  }

  /** Records the warnings that have been raised or resolved since the last call. */
  recordWarnings(nodes: readonly Pick<NodeSummary, 'name' | 'isAlive' | 'warnings'>[]): void {
    const before = this.#warnings;
    this.#warnings = new Map();
    /** Nodes with the same change share an entry. */
    const entries = new Map<string, Fields & Pick<Entry, 'nodes'>>();
    const note = (type: 'warning' | 'resolved', name: string, node: string) => {
      const entry = entries.get(`${type} ${name}`) ?? { kind: 'node', type, name, nodes: [] };
      entries.set(`${type} ${name}`, { ...entry, nodes: [...entry.nodes, node] });
    };
    for (const { name: node, isAlive, warnings } of nodes) {
      const had = before.get(node) ?? [];
      const has = isAlive ? warnings.map(({ name }) => name) : had;
      this.#warnings.set(node, has);
      for (const name of has) if (!had.includes(name)) note('warning', name, node);
      for (const name of had) if (!has.includes(name)) note('resolved', name, node);
    }
    for (const entry of entries.values()) this.add(entry);
  }

  add({ at = Date.now(), output, ...fields }: Fields): void {
    this.#count += 1;
    const id = entryId(at, this.#count.toString(36).padStart(6, '0'));
    const entry: Entry = { id, at, nodes: [], facts: {}, ...fields };
    if (output) entry.output = output.slice(0, payloadLimit);
    if (entry.kind !== 'node') this.#files.messages.add(entry);
    else this.#files[entry.type === 'tags' ? 'tags' : 'nodes'].add(entry);
    this.onEntry?.(entry);
  }

  /**
   * Suppresses the entry for one local delivery of a message, because the sender records it
   * on its own. The returned function cancels the suppression.
   */
  skipArrival(message: OwnMessage): () => void {
    this.#expected.add(message);
    return () => void this.#expected.delete(message);
  }

  /** Returns when this agent saw a member enter its current status. */
  since({ name, status }: SerfMember): number | undefined {
    const known = this.#known.get(name);
    return known?.member.status === status ? known.since : undefined;
  }

  async lines(): Promise<string[]> {
    return (await Promise.all(Object.values(this.#files).map((file) => file.lines()))).flat();
  }

  async stop(): Promise<void> {
    this.#closePeriod();
    const writing = Object.values(this.#files).map((file) => file.flush());
    await within(stopLimitMs, Promise.all(writing), undefined);
  }

  #recordMessage(event: UserEvent | QueryEvent): void {
    const { name, from, text } = event;
    const kind = event.type === 'user' ? 'event' : 'query';
    if (from === this.#selfName) {
      const own = [...this.#expected].find(
        (each) => each.kind === kind && each.name === name && each.payload === text,
      );
      if (own !== undefined) return void this.#expected.delete(own);
    }
    this.#period ??= { messages: 0, timer: after(flood.periodMs, () => this.#closePeriod()) };
    this.#period.messages += 1;
    if (this.#period.messages > flood.entries) return;
    this.add({ kind, type: 'received', name, by: from || undefined, output: text });
  }

  #closePeriod(): void {
    const dropped = (this.#period?.messages ?? 0) - flood.entries;
    this.#period?.timer.cancel();
    this.#period = undefined;
    if (dropped > 0)
      this.add({ kind: 'event', type: 'dropped', facts: { Count: String(dropped) } });
  }

  #recordMembers({ type, members }: MemberEvent): void {
    /** Members with the same change share an entry. */
    const groups = new Map<string, { change: Change; members: SerfMember[] }>();
    for (const member of members) {
      const old = this.#known.get(member.name);
      const since = old && old.member.status !== member.status ? Date.now() : old?.since;
      if (type === 'member-reap') this.#known.delete(member.name);
      else this.#known.set(member.name, { member, since });
      for (const change of changesOf(type, old?.member, member)) {
        const key = JSON.stringify(change);
        const group = groups.get(key) ?? { change, members: [] };
        group.members.push(member);
        groups.set(key, group);
      }
    }
    for (const { change, members } of groups.values()) {
      const nodes = members.map(({ name }) => name);
      this.add({ kind: 'node', nodes, facts: factsOf(members), ...change });
    }
  }
}

type Change = Omit<Fields, 'kind'>;

function* changesOf(
  type: MemberEvent['type'],
  old: SerfMember | undefined,
  now: SerfMember,
): Generator<Change> {
  if (type !== 'member-join' && type !== 'member-update') return yield { type: memberTypes[type] };
  if (old === undefined) yield { type: 'joined' };
  else if (old.status !== 'alive') yield { type: 'returned' };
  const wasDown = downServices(old?.tags ?? {});
  const isDown = downServices(now.tags);
  for (const name of isDown) if (!wasDown.includes(name)) yield { type: 'down', name };
  for (const name of wasDown) if (!mayBeDown(now.tags, name)) yield { type: 'up', name };
  const Before = tagsText((old ?? now).tags);
  const After = tagsText(now.tags);
  if (Before !== After) yield { type: 'tags', facts: { Before, After } };
}

function factsOf([only, other]: readonly SerfMember[]): Entry['facts'] {
  if (only === undefined || other !== undefined) return {};
  return { Address: joinHostPort(only.address, only.port), Tags: tagsText(only.tags) };
}

/** Omits the `down` tag, whose changes get separate entries. */
function tagsText(tags: Tags): string {
  const pairs = Object.entries(tags).filter(([name]) => name !== downTag);
  return (
    pairs
      .map((pair) => pair.join('='))
      .sort()
      .join(' ') || 'none'
  );
}
