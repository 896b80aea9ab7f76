/** Why a handler has dropped an event. */
export type DropReason =
  | 'full'
  /** A query's deadline has passed in the queue. Its sender knows that from the timeout. */
  | 'expired'
  /** A standby had no room for an event that the owner hadn't finished. */
  | 'not kept'
  /** The event was handed on too often. */
  | 'abandoned';

/** How long a drop is a warning. */
export const dropWarningMs = 600_000;

const warningTexts = {
  full: "it has dropped events, because its queue was full (raise 'queue' or 'concurrency')",
  'not kept': "it had no room to keep some events in case the owner misses them (raise 'queue')",
  abandoned: 'it has given up on an event that was handed on too often (see the log)',
} satisfies Record<Exclude<DropReason, 'expired'>, string>;

/** Remembers why a handler has dropped events in the last ten minutes. */
export class RecentDrops {
  readonly #lastMs = new Map<keyof typeof warningTexts, number>();

  /** Returns whether the drop is a warning. */
  add(reason: DropReason, nowMs: number): boolean {
    if (reason !== 'expired') this.#lastMs.set(reason, nowMs);
    return reason !== 'expired';
  }

  /** It has no count, because other members get a changed warning only after a while. */
  warning(nowMs: number): string | undefined {
    const recent = [...this.#lastMs].filter(([, lastMs]) => nowMs - lastMs < dropWarningMs);
    return recent.map(([reason]) => warningTexts[reason]).join('; ') || undefined;
  }
}
