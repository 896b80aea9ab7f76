import { randomBytes } from 'node:crypto';
import { printable } from '@tserf/core/internal';

/** Strings and lists are truncated to these lengths. */
export const limits = { text: 200, nodes: 100, details: 10, detailText: 1_000 };

/**
 * When either limit is exceeded, the oldest entries are dropped, so that all entries fit in one
 * reply.
 */
export const kept = { entries: 200, bytes: 500_000 };

export const levels = ['info', 'warning', 'error'] as const;

/**
 * An entry for the timeline. It must not contain secrets, because every member, and every client
 * with the permission `read`, can see it.
 */
export interface TimelineNote {
  /** One line of up to 200 characters, such as `Backed up db`. */
  readonly title: string;
  /** Default: `info`. */
  readonly level?: (typeof levels)[number] | undefined;
  /** The members that the entry concerns, up to 100. Default: this node. */
  readonly nodes?: readonly string[] | undefined;
  /** Who caused the event, such as the `signer` of a call. */
  readonly by?: string | undefined;
  /** Up to 10 strings of up to 1,000 characters each, keyed by heading. */
  readonly details?: Readonly<Record<string, string>> | undefined;
}

/** A `TimelineNote` as the agent has recorded it. */
export interface TimelineEntry {
  /** A random ID that is stable across fetches. */
  readonly id: string;
  /** Milliseconds since the epoch, by the clock of the node that recorded it. */
  readonly atMs: number;
  /** The name of the handler that added the entry. */
  readonly handler: string;
  readonly title: string;
  readonly level: (typeof levels)[number];
  readonly nodes: string[];
  readonly by?: string | undefined;
  readonly details: Readonly<Record<string, string>>;
}

/**
 * Applies defaults and size limits to a plugin's note.
 *
 * @throws {TypeError} For a missing title or an unknown level.
 */
export function timelineEntry(note: TimelineNote, handler: string, self: string): TimelineEntry {
  const { title, level = 'info', nodes = [self], by, details = {} } = note;
  if (typeof title !== 'string' || title === '')
    throw new TypeError('a timeline entry needs a title');
  if (!levels.includes(level))
    throw new TypeError(`invalid timeline entry level "${level}" (expected ${levels.join(', ')})`);
  const line = (value: unknown) => printable(String(value)).slice(0, limits.text);
  const shownDetails = Object.entries(details)
    .slice(0, limits.details)
    .map(([heading, value]) => [line(heading), String(value).slice(0, limits.detailText)]);
  return {
    id: randomBytes(8).toString('hex'),
    atMs: Date.now(),
    handler: line(handler),
    title: line(title),
    level,
    nodes: nodes.slice(0, limits.nodes).map(line),
    by: by === undefined ? undefined : line(by),
    details: Object.fromEntries(shownDetails),
  };
}

/** The timeline entries that the plugins of this node have added. */
export class Timeline {
  onEntry: ((entry: TimelineEntry) => void) | undefined;
  readonly #recent: { readonly entry: TimelineEntry; readonly bytes: number }[] = [];
  #bytes = 0;

  add(entry: TimelineEntry): void {
    this.#keep(entry);
    this.onEntry?.(entry);
  }

  /** Merges entries that were saved. */
  restore(saved: readonly TimelineEntry[]): void {
    const byId = new Map([...saved, ...this.recent()].map((entry) => [entry.id, entry]));
    this.#recent.length = 0;
    this.#bytes = 0;
    for (const entry of [...byId.values()].sort((one, other) => one.atMs - other.atMs))
      this.#keep(entry);
  }

  #keep(entry: TimelineEntry): void {
    const bytes = Buffer.byteLength(JSON.stringify(entry));
    this.#recent.push({ entry, bytes });
    this.#bytes += bytes;
    while (this.#recent.length > kept.entries || this.#bytes > kept.bytes)
      this.#bytes -= this.#recent.shift()?.bytes ?? 0;
  }

  /** Up to 200 entries, oldest first. */
  recent(): TimelineEntry[] {
    return this.#recent.map(({ entry }) => entry);
  }
}
