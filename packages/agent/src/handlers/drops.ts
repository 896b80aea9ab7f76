import { plural } from '@tserf/core/internal';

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
  full: (events) =>
    `it has dropped ${events}, because its queue was full (raise 'queue' or 'concurrency')`,
  'not kept': (events) =>
    `it had no room to keep ${events} in case the owner misses them (raise 'queue')`,
  abandoned: (events) =>
    `it has given up on ${events} during which three members in a row were lost (see the log)`,
} satisfies Record<Exclude<DropReason, 'expired'>, (events: string) => string>;

/** Counts the events that a handler has dropped since its last ten minutes without a drop. */
export class RecentDrops {
  readonly #counts = new Map<keyof typeof warningTexts, number>();
  #lastMs = Number.NEGATIVE_INFINITY;

  add(reason: DropReason, nowMs: number): void {
    if (reason === 'expired') return;
    if (nowMs - this.#lastMs >= dropWarningMs) this.#counts.clear();
    this.#lastMs = nowMs;
    this.#counts.set(reason, (this.#counts.get(reason) ?? 0) + 1);
  }

  warning(nowMs: number): string | undefined {
    if (nowMs - this.#lastMs >= dropWarningMs) return undefined;
    return [...this.#counts]
      .map(([reason, count]) => warningTexts[reason](plural(count, 'event')))
      .join('; ');
  }
}
