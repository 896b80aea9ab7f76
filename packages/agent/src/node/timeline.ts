import { randomBytes } from 'node:crypto';
import { printable } from '@tserf/core/internal';

/** Texts are truncated to these lengths, and lists to these sizes. */
export const limits = { text: 200, nodes: 100, details: 10, detailText: 1_000 };

/** The oldest entries are dropped beyond either bound. All of them fit into one reply. */
export const kept = { entries: 200, bytes: 500_000 };

export const levels = ['info', 'warning', 'error'] as const;

/** Something that happened, for the dashboard's timeline. It must contain no secret: everyone who can open a dashboard sees it. */
export interface TimelineNote {
  /** One line of up to 200 characters, such as `Backed up db`. */
  readonly title: string;
  /** Default: `info`. */
  readonly level?: (typeof levels)[number] | undefined;
  /** The members that it concerns, up to 100. Default: this node. */
  readonly nodes?: readonly string[] | undefined;
  /** Who caused it, such as the `signer` of a call. */
  readonly by?: string | undefined;
  /** Up to 10 texts of up to 1,000 characters, by their heading. */
  readonly details?: Readonly<Record<string, string>> | undefined;
}

/** A `TimelineNote` as the agent has recorded it. */
export interface TimelineEntry {
  /** Random, and the same each time the entry is fetched. */
  readonly id: string;
  /** Milliseconds since the epoch, by the clock of the node that recorded it. */
  readonly atMs: number;
  /** The name of the handler that added it. */
  readonly handler: string;
  readonly title: string;
  readonly level: (typeof levels)[number];
  readonly nodes: string[];
  readonly by?: string | undefined;
  readonly details: Readonly<Record<string, string>>;
}

/**
 * Completes and truncates what a plugin wants to add.
 *
 * @throws {TypeError} For a missing title or an unknown level.
 */
export function timelineEntry(note: TimelineNote, handler: string, self: string): TimelineEntry {
  const { title, level = 'info', nodes = [self], by, details = {} } = note;
  if (typeof title !== 'string' || title === '')
    throw new TypeError('a timeline entry needs a title');
  if (!levels.includes(level))
    throw new TypeError(
      `invalid level "${level}" of a timeline entry (expected ${levels.join(', ')})`,
    );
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
  readonly #recent: { readonly entry: TimelineEntry; readonly bytes: number }[] = [];
  #bytes = 0;

  add(entry: TimelineEntry): void {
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
