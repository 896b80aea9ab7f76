import { byCodePoint, z } from '@tserf/agent/plugin';
import { keyOf, subjectSchema } from './subject.js';

/** Maximum number of entries. Beyond it, the oldest closed ones are forgotten. */
export const entryLimit = 3_000;

/** Maximum number of remembered notices. Beyond it, the oldest are forgotten. */
export const sentNoticeLimit = 2_000;

/** A node that was away for longer than this may repeat a recovery message. */
const keepClosedMs = 30 * 24 * 3_600_000;
const keepNoticesMs = 24 * 3_600_000;

/** A peer whose clock is further ahead is not believed, so that there is always a later time that supersedes its entries. */
const futureLimitMs = 365 * 24 * 3_600_000;

/** Milliseconds since the epoch. */
const time = z.int().min(0);

const entrySchema = z.object({
  subject: subjectSchema,
  /** When the last message about the subject was sent. It always increases, even if the senders' clocks disagree. */
  atMs: time,
  /** Present while the alert is open. */
  alert: z
    .object({
      /** The key of the worst subject of its message, which names their common incident. */
      incident: z.string().max(2_100),
      /** Whether the problem came back soon after a recovery. */
      isFlapping: z.boolean(),
    })
    .optional(),
});

export type Entry = z.output<typeof entrySchema>;

/** The form of a ledger on disk and between nodes. */
export const ledgerSchema = z.object({
  entries: z.array(entrySchema).max(entryLimit),
  /** When notices were sent, by the hash of their id and of their text. */
  notices: z.array(z.tuple([z.string().max(32), time])).max(sentNoticeLimit),
});

export type LedgerData = z.output<typeof ledgerSchema>;

/** The plausible part of a peer's ledger. */
export function withoutFuture({ entries, notices }: LedgerData, wallMs: number): LedgerData {
  const isPlausible = (atMs: number) => atMs - wallMs < futureLimitMs;
  return {
    entries: entries.filter(({ atMs }) => isPlausible(atMs)),
    notices: notices.filter(([, atMs]) => isPlausible(atMs)),
  };
}

/**
 * What a channel has been told, by any node. The newest entry for each subject wins, so ledgers can be merged in any order and any number
 * of times.
 */
export class Ledger {
  #entries = new Map<string, Entry>();
  #notices = new Map<string, number>();

  entry(key: string): Entry | undefined {
    return this.#entries.get(key);
  }

  isOpen(key: string): boolean {
    return this.#entries.get(key)?.alert !== undefined;
  }

  openEntries(): Entry[] {
    return [...this.#entries.values()].filter(({ alert }) => alert !== undefined);
  }

  noticeSentAtMs(hash: string): number | undefined {
    return this.#notices.get(hash);
  }

  /** Adds what this node or another has sent, and forgets what is too old. */
  merge({ entries, notices }: LedgerData, wallMs: number): void {
    for (const entry of entries) {
      const key = keyOf(entry.subject);
      const known = this.#entries.get(key);
      this.#entries.set(key, known === undefined ? entry : mergedEntry(key, known, entry));
    }
    for (const [hash, atMs] of notices)
      this.#notices.set(hash, Math.max(atMs, this.#notices.get(hash) ?? 0));

    const isOpen = (entry: Entry) => Number(entry.alert !== undefined);
    this.#entries = new Map(
      [...this.#entries]
        .filter(([, entry]) => isOpen(entry) || wallMs - entry.atMs < keepClosedMs)
        .sort(
          ([key, one], [otherKey, other]) =>
            isOpen(other) - isOpen(one) || other.atMs - one.atMs || byCodePoint(key, otherKey),
        )
        .slice(0, entryLimit),
    );
    this.#notices = new Map(
      [...this.#notices]
        .filter(([, atMs]) => wallMs - atMs < keepNoticesMs)
        .sort(
          ([hash, atMs], [otherHash, otherMs]) => otherMs - atMs || byCodePoint(hash, otherHash),
        )
        .slice(0, sentNoticeLimit),
    );
  }

  /** Equal ledgers have the same JSON. */
  toJSON(): LedgerData {
    return { entries: [...this.#entries.values()], notices: [...this.#notices] };
  }
}

function mergedEntry(key: string, one: Entry, other: Entry): Entry {
  const order = one.atMs - other.atMs || byCodePoint(JSON.stringify(one), JSON.stringify(other));
  const newer = order > 0 ? one : other;
  const older = order > 0 ? other : one;
  // Two senders may have grouped the same problems differently. Both of their incidents must be resolved.
  if (newer.alert === undefined || older.alert?.incident !== key) return newer;
  return { ...newer, alert: { ...newer.alert, incident: key } };
}
