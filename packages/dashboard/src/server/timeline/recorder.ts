import { join } from 'node:path';
import type { HttpHost } from '@tserf/agent/http';
import type { MemberEvent, QueryEvent, SerfMember, Tags, UserEvent } from '@tserf/core';
import {
  after,
  downServices,
  downTag,
  joinHostPort,
  type Timer,
  within,
} from '@tserf/core/internal';
import type { Entry, Run } from '../../api/schemas.js';
import { entryId, HistoryFile } from './timeline-file.js';

type Fields = Pick<Entry, 'kind' | 'type'> & Partial<Omit<Entry, 'id'>>;

/** In a flood, only the first events and queries of each period are recorded. The others are counted. */
const flood = { periodMs: 10_000, entries: 50 };

const payloadLimit = 512;

/** A disk that hangs must not keep the agent from ending. */
const stopLimitMs = 2_000;

/** The history of the releases says more than these events. */
const rolloutEvent = /^(deploy|push)-(succeeded|failed)$/;

const memberTypes = {
  'member-leave': 'left',
  'member-failed': 'failed',
  'member-reap': 'removed',
} as const;

/** Writes down what this agent sees happen. It works only when something happens. */
export class Recorder {
  onEntry: ((entry: Entry) => void) | undefined;
  /** Messages of this node that get an entry from their sender, and so need none when they arrive here. */
  readonly sending = new Set<Pick<Run, 'name' | 'from'>>();
  /** Two files, so that many events do not push out the failure of a node. */
  readonly #files: Readonly<Record<'nodes' | 'messages', HistoryFile>>;
  readonly #known = new Map<string, { member: SerfMember; since?: number | undefined }>();
  #count = 0;
  #period: { messages: number; readonly timer: Timer } | undefined;

  constructor(folder: string, self: SerfMember, log: HttpHost['log']) {
    const open = (name: string) => new HistoryFile(join(folder, `${name}.jsonl`), log);
    this.#files = { nodes: open('node-history'), messages: open('message-history') };
    this.#known.set(self.name, { member: self });
    this.add({ kind: 'node', type: 'started', nodes: [self.name] });
  }

  take(event: MemberEvent | UserEvent | QueryEvent): void {
    if (event.type === 'user' || event.type === 'query') this.#takeMessage(event);
    else this.#takeMembers(event);
  }

  add({ at = Date.now(), output, ...fields }: Fields): void {
    this.#count += 1;
    const id = entryId(at, this.#count.toString(36).padStart(6, '0'));
    const entry: Entry = { id, at, nodes: [], facts: {}, ...fields };
    if (output) entry.output = output.slice(0, payloadLimit);
    this.#files[entry.kind === 'node' ? 'nodes' : 'messages'].add(entry);
    this.onEntry?.(entry);
  }

  /** When this agent saw a member change to its status. */
  since({ name, status }: SerfMember): number | undefined {
    const known = this.#known.get(name);
    return known?.member.status === status ? known.since : undefined;
  }

  async lines(): Promise<string[]> {
    return (await Promise.all(Object.values(this.#files).map((file) => file.lines()))).flat();
  }

  async stop(): Promise<void> {
    this.#endPeriod();
    const writing = Object.values(this.#files).map((file) => file.flush());
    await within(stopLimitMs, Promise.all(writing), undefined);
  }

  #takeMessage(event: UserEvent | QueryEvent): void {
    const { name, from } = event;
    if (rolloutEvent.test(name)) return;
    for (const run of this.sending) if (run.name === name && run.from === from) return;
    this.#period ??= { messages: 0, timer: after(flood.periodMs, () => this.#endPeriod()) };
    this.#period.messages += 1;
    if (this.#period.messages > flood.entries) return;
    const kind = event.type === 'user' ? 'event' : 'query';
    this.add({ kind, type: 'received', name, by: from || undefined, output: event.text });
  }

  #endPeriod(): void {
    const dropped = (this.#period?.messages ?? 0) - flood.entries;
    this.#period?.timer.cancel();
    this.#period = undefined;
    if (dropped > 0)
      this.add({ kind: 'event', type: 'dropped', facts: { Count: String(dropped) } });
  }

  #takeMembers({ type, members }: MemberEvent): void {
    /** Members to which the same has happened share an entry. */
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
  for (const name of wasDown) if (!isDown.includes(name)) yield { type: 'up', name };
  const Before = tagsText((old ?? now).tags);
  const After = tagsText(now.tags);
  if (Before !== After) yield { type: 'tags', facts: { Before, After } };
}

function factsOf([only, other]: readonly SerfMember[]): Entry['facts'] {
  if (only === undefined || other !== undefined) return {};
  return { Address: joinHostPort(only.address, only.port), Tags: tagsText(only.tags) };
}

/** Without the tags that checks and rollouts set, which have entries of their own. */
function tagsText(tags: Tags): string {
  const pairs = Object.entries(tags).filter(([name]) => name !== downTag && name !== 'drain');
  return (
    pairs
      .map((pair) => pair.join('='))
      .sort()
      .join(' ') || 'none'
  );
}
