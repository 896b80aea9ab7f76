import { byCodePoint } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { keyOf, subjectSchema } from './subject.js';

/** Maximum number of entries. Beyond this, the oldest closed ones are evicted. */
export const entryLimit = 3_000;

/** Maximum number of remembered notices. Beyond this, the oldest are evicted. */
export const sentNoticeLimit = 2_000;

/**
 * How long closed entries are kept. A node that was offline for longer than this may repeat a
 * recovery message.
 */
const keepClosedMs = 30 * 24 * 3_600_000;
const keepNoticesMs = 24 * 3_600_000;

/**
 * Peer timestamps more than this far in the future are ignored, so that an entry can always be
 * superseded by a later one.
 */
const futureLimitMs = 365 * 24 * 3_600_000;

/** Milliseconds since the epoch. */
const time = z.int().min(0);

const entrySchema = z.object({
  subject: subjectSchema,
  /**
   * When the last message about the subject was sent. It always increases, even if the senders'
   * clocks disagree.
   */
  atMs: time,
  /** Present while the alert is open. */
  alert: z
    .object({
      /**
       * The key of the most severe subject in the same message, which identifies their shared
       * incident.
       */
      incident: z.string().max(2_100),
      /** Whether the problem came back soon after a recovery. */
      isFlapping: z.boolean(),
      /** Set if the message said only that a service may be down. */
      isInDoubt: z.boolean().optional(),
      /** The name of the cluster in the incident's key, if it has one. */
      cluster: z.string().max(1_024).optional(),
    })
    .optional(),
});

export type Entry = z.output<typeof entrySchema>;

/** A ledger's format on disk and on the wire. */
export const ledgerSchema = z.object({
  entries: z.array(entrySchema).max(entryLimit),
  /** When each notice was sent, keyed by the hashes of its ID and of its text. */
  notices: z.array(z.tuple([z.string().max(32), time])).max(sentNoticeLimit),
});

export type LedgerData = z.output<typeof ledgerSchema>;

/** Drops the entries of a peer's ledger that are implausibly far in the future. */
export function withoutFuture({ entries, notices }: LedgerData, wallMs: number): LedgerData {
  const isPlausible = (atMs: number) => atMs - wallMs < futureLimitMs;
  return {
    entries: entries.filter(({ atMs }) => isPlausible(atMs)),
    notices: notices.filter(([, atMs]) => isPlausible(atMs)),
  };
}

/**
 * Records what any node has sent to a channel. The newest entry for each subject wins, so merging
 * is commutative and idempotent.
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

  /** Merges what this node or a peer has sent, and evicts expired records. */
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

  /** Serializes deterministically, so that equal ledgers produce the same JSON. */
  toJSON(): LedgerData {
    return { entries: [...this.#entries.values()], notices: [...this.#notices] };
  }
}

function mergedEntry(key: string, one: Entry, other: Entry): Entry {
  const order = one.atMs - other.atMs || byCodePoint(JSON.stringify(one), JSON.stringify(other));
  const newer = order > 0 ? one : other;
  const older = order > 0 ? other : one;
  // Keep an incident that is named after this subject. Two senders may have grouped the same
  // problems differently, and both of their incidents must eventually be resolved.
  if (newer.alert === undefined || older.alert?.incident !== key) return newer;
  return { ...newer, alert: { ...newer.alert, incident: key } };
}
