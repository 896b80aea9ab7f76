import { join } from 'node:path';
import type { MemberEvent, QueryEvent, SerfMember, Tags, UserEvent } from '@tserf/core';
import { after, joinHostPort, type Timer } from '@tserf/core/internal';
import { downServices, downTag, mayBeDown } from '../node/tags/down-tag.js';
import { type EntryFields, entryId, type RecordedEntry } from './entry.js';
import { TimelineFile, type TimelineHost } from './timeline-file.js';

export interface RecorderHost extends TimelineHost {
  /** Asks a node why a service is down. Resolves to undefined if that stays unknown. */
  reasonFor?(service: string, node: string): Promise<string | undefined>;
}

/**
 * During a flood, only the first events and queries of each period are recorded. The rest are just
 * counted.
 */
const flood = { periodMs: 10_000, entries: 50 };

const payloadLimit = 512;

/** Every agent asks for the reasons of failed checks, so each asks for only a few at a time. */
const askedLimit = 4;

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

/** Records what this agent sees. It gets events and queries only from a dashboard. */
export class Recorder {
  onEntry: ((entry: RecordedEntry) => void) | undefined;
  readonly #selfName: string;
  readonly #expected = new Set<OwnMessage>();
  /** Separate files keep frequent events or tag changes from displacing node failures. */
  readonly #files: Readonly<Record<'nodes' | 'tags' | 'messages', TimelineFile>>;
  readonly #known = new Map<string, { member: SerfMember; since?: number | undefined }>();
  readonly #host: RecorderHost;
  /** The entries that wait for their reason. */
  readonly #explaining = new Set<EntryFields>();
  #count = 0;
  #period: { messages: number; readonly timer: Timer } | undefined;

  constructor(dir: string, self: SerfMember, host: RecorderHost) {
    this.#host = host;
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

  add({ at = Date.now(), output, ...fields }: EntryFields): void {
    this.#count += 1;
    const id = entryId(at, this.#count.toString(36).padStart(6, '0'));
    const entry: RecordedEntry = {
      id,
      at,
      nodes: [],
      facts: {},
      ...fields,
      ...(output && { output: output.slice(0, payloadLimit) }),
    };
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

  /** Like `lines`, without tag changes, events and queries. */
  nodeLines(): Promise<string[]> {
    return this.#files.nodes.lines();
  }

  /** Whether the last call of `lines` could read everything. */
  get isReadable(): boolean {
    return Object.values(this.#files).every(({ isReadable }) => isReadable);
  }

  async stop(): Promise<void> {
    this.#closePeriod();
    for (const entry of this.#explaining) this.add(entry);
    this.#explaining.clear();
    await Promise.all(Object.values(this.#files).map((file) => file.stop()));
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
      const entry: EntryFields = { kind: 'node', nodes, facts: factsOf(members), ...change };
      if (change.type === 'down') this.#addWithReason({ ...entry, at: Date.now() });
      else this.add(entry);
    }
  }

  #addWithReason(entry: EntryFields): void {
    const { name = '', nodes: [node = ''] = [], facts } = entry;
    const asking = this.#explaining.size < askedLimit && this.#host.reasonFor?.(name, node);
    if (!asking) return void this.add(entry);
    this.#explaining.add(entry);
    void asking.then((Reason) => {
      if (!this.#explaining.delete(entry)) return;
      this.add({ ...entry, facts: { ...(Reason && { Reason }), ...facts } });
    });
  }
}

type Change = Omit<EntryFields, 'kind'>;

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

function factsOf([only, other]: readonly SerfMember[]): RecordedEntry['facts'] {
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
