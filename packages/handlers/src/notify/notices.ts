import { downServices, printable, warningNames } from '@tserf/agent/plugin';
import type { MemberEvent, MemberEventType, SerfMember, UserEvent } from '@tserf/core';

/** One thing that happened: `web-1` `failed`, `event deploy` `v1.2`. */
export interface Notice {
  readonly subject: string;
  readonly what: string;
  /** What several of them are called. Events have nothing in common. */
  readonly kind?: 'node' | 'service' | 'warning';
  /** Whether a problem has begun or ended. */
  readonly isProblem?: boolean;
}

/** What is sent. */
export interface Message {
  /** One line. */
  readonly title: string;
  /** One line for each subject, or for many with the same news. */
  readonly text: string;
}

const verbs: Readonly<Partial<Record<MemberEventType, string>>> = {
  'member-join': 'joined',
  'member-leave': 'left',
  'member-failed': 'failed',
  'member-reap': 'was removed',
};

/** Members that are remembered. Their names may change with each restart. */
const memberLimit = 10_000;

type State = Pick<SerfMember, 'name' | 'status' | 'tags'>;

/**
 * Turns changes of members into notices. A member that was away returns; other members join, which only `joins` mentions. Of the tags,
 * only services that go down and up, and warnings, matter.
 */
export class MemberNotices {
  readonly #away = new Set<string>();
  readonly #down = new NamedProblems(downServices);
  readonly #warnings = new NamedProblems(warningNames);

  /** `all`: the members as they are now. Another node may have reported what was away or down before. */
  of(
    { type, members }: MemberEvent,
    { joins }: { readonly joins: boolean },
    all: readonly State[],
  ): Notice[] {
    for (const member of all) {
      if (member.status === 'failed' || member.status === 'left') this.#leaves(member.name);
      this.#down.remember(member);
      this.#warnings.remember(member);
    }
    return members.flatMap((member) => {
      const { name } = member;
      const ofTags = [...this.#services(member), ...this.#warningsOf(member)];
      const hasReturned = type === 'member-join' && this.#away.has(name);
      this.#away.delete(name);
      if (type === 'member-failed' || type === 'member-leave') this.#leaves(name);
      const what = hasReturned ? 'returned' : verbs[type];
      if (what === undefined || (what === 'joined' && !joins)) return ofTags;
      const isProblem = type === 'member-failed';
      return [{ subject: plainName(name), what, kind: 'node', isProblem }, ...ofTags];
    });
  }

  #services(member: State): Notice[] {
    return this.#down.changesOf(member).map(({ name, isProblem }) => ({
      subject: serviceOn(name, member.name),
      what: isProblem ? 'down' : 'up',
      kind: 'service',
      isProblem,
    }));
  }

  /** An agent drops its warnings when it stops, which does not resolve them. */
  #warningsOf(member: State): Notice[] {
    if (member.status !== 'alive') return [];
    return this.#warnings.changesOf(member).map(({ name, isProblem }) => ({
      subject: warningOn(name, member.name),
      what: isProblem ? 'raised' : 'resolved',
      kind: 'warning',
      isProblem,
    }));
  }

  #leaves(name: string): void {
    this.#away.add(name);
    const [oldest] = this.#away;
    if (this.#away.size > memberLimit && oldest !== undefined) this.#away.delete(oldest);
  }
}

/** Follows a tag in which members name their problems. */
class NamedProblems {
  readonly #namesIn: (tags: State['tags']) => readonly string[];
  /** The names by member, and whether this node has reported each. */
  readonly #known = new Map<string, ReadonlyMap<string, boolean>>();

  constructor(namesIn: (tags: State['tags']) => readonly string[]) {
    this.#namesIn = namesIn;
  }

  /** Notes problems that began before this node was listening, so that it reports their end. */
  remember({ name, tags }: State): void {
    const unreported = this.#namesIn(tags).map((problem) => [problem, false] as const);
    if (unreported.length > 0)
      this.#known.set(name, new Map([...unreported, ...(this.#known.get(name) ?? [])]));
  }

  /** The problems of a member that have begun or ended since the last call. */
  changesOf(member: State): { readonly name: string; readonly isProblem: boolean }[] {
    const before = this.#known.get(member.name) ?? new Map<string, boolean>();
    const now = this.#namesIn(member.tags);
    if (this.#known.size >= memberLimit) this.#known.clear();
    if (now.length > 0) this.#known.set(member.name, new Map(now.map((name) => [name, true])));
    else this.#known.delete(member.name);
    const begun = now.filter((name) => before.get(name) !== true);
    const over = [...before.keys()].filter((name) => !now.includes(name));
    return [...begun, ...over].map((name) => ({ name, isProblem: now.includes(name) }));
  }
}

const shownText = 500;

export function eventNotice({ name, text }: UserEvent): Notice {
  return { subject: `event ${plainName(name)}`, what: printable(text.slice(0, shownText)) };
}

export function serviceOn(service: string, node: string): string {
  return `${service} on ${plainName(node)}`;
}

export function warningOn(name: string, node: string): string {
  return `warning about ${name} on ${plainName(node)}`;
}

/** A name without characters that could be a link, a mention or another markup in any service. */
function plainName(name: string): string {
  return name.replace(/[^\p{L}\p{M}\p{N} ._+-]/gu, '?');
}

/** What a service accepts as text. */
export interface Form {
  /** The longest one, in bytes. */
  readonly limit?: number | undefined;
  /** Takes the meaning from characters that the service would read as markup. */
  readonly plain?: ((text: string) => string) | undefined;
}

/** Room for the last line. */
const moreBytes = 20;

/** Summarises notices: each subject once, however often something happened to it. The text has at most `limit` bytes. */
export function summaryOf(
  notices: readonly Notice[],
  { limit = Number.POSITIVE_INFINITY, plain = (text) => text }: Form = {},
): Message {
  const lines = linesOf(notices);
  let left = limit - moreBytes;
  const shown = lines.map(plain).filter((line) => {
    left -= Buffer.byteLength(line) + 1;
    return left >= 0;
  });
  const [first = ''] = lines;
  if (shown.length === 0) shown.push(plain(cut(first, 100)));
  const more = (count: number) => (count > 0 ? [`and ${count} more`] : []);
  return {
    title: [cut(first, 200), ...more(lines.length - 1)].join(' '),
    text: [...shown, ...more(lines.length - shown.length)].join('\n'),
  };
}

/** So many subjects with the same news get a line each. More share one, which names some of them. */
const ownLines = 3;
const shownNames = 10;

function linesOf(notices: readonly Notice[]): string[] {
  const subjects = [...grouped(notices, ({ subject }) => subject)];
  const entries = subjects.map(([subject, all]) => {
    const news = newsOf(all.map(({ what }) => what));
    // Each event has its own line.
    const group = all[0]?.kind === undefined ? `${subject}: ${news}` : `${all[0].kind}s ${news}`;
    return { group, line: news === '' ? subject : `${subject}: ${news}` };
  });
  return [...grouped(entries, ({ group }) => group)].flatMap(([group, all]) => {
    const lines = all.map(({ line }) => line);
    if (lines.length <= ownLines) return lines;
    // Names have no colon.
    const names = lines.slice(0, shownNames).map((line) => line.split(': ', 1)[0]);
    const more = lines.length - names.length;
    return `${lines.length} ${group}: ${names.join(', ')}${more > 0 ? `, … (${more} more)` : ''}`;
  });
}

/** Takes linear time: after an outage, there are thousands. */
function grouped<T>(all: readonly T[], keyOf: (each: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const each of all) {
    const group = groups.get(keyOf(each));
    if (group === undefined) groups.set(keyOf(each), [each]);
    else group.push(each);
  }
  return groups;
}

/** `failed 25 times, returned 25 times, last: returned`. */
function newsOf(all: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const what of all) counts.set(what, (counts.get(what) ?? 0) + 1);
  const parts = [...counts].map(([what, count]) => (count === 1 ? what : `${what} ${count} times`));
  const last = all.length > counts.size ? `, last: ${all.at(-1)}` : '';
  return all.every((what) => what === '') ? '' : `${parts.join(', ')}${last}`;
}

function cut(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length)}…`;
}
