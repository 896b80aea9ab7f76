import type { Assessment, Outcome, Problem } from './assessment.js';
import { type Entry, entryLimit, type Ledger } from './ledger.js';
import type { Now, Periods } from './periods.js';
import { Stopwatches } from './stopwatches.js';
import { bySeverity, isWarning, keyOf, type Subject } from './subject.js';

/** The difference between the cluster's status and what has been reported to the channel. */
export interface Changes {
  /** Most severe first. */
  readonly opened: readonly Opening[];
  readonly closed: readonly Closing[];
}

export interface Opening {
  readonly subject: Subject;
  readonly isFlapping: boolean;
  readonly isInDoubt?: boolean | undefined;
}

export interface Closing {
  readonly subject: Subject;
  readonly outcome: Outcome;
  /** False if the problem was resolved before any node could deliver its alert. */
  readonly wasReported: boolean;
}

export const noChanges: Changes = { opened: [], closed: [] };

/**
 * While new problems keep appearing, a message is delayed by at most this many `group_wait`
 * periods.
 */
const collectLimit = 4;

/** Alerts sent within this time of each other probably share a cause. */
const sameCauseMs = 120_000;

/** How long a recovery message is held back for other recoveries with the same cause. */
const stragglerMs = 60_000;

/**
 * A node that fails this many times within `repeat_window` is flapping rather than just rebooting.
 */
const repeatedFailures = 3;

/** After a reload or a restart, the agent takes a while to raise a handler's warning again. */
const handlerReturnMs = 30_000;

/** The number of ledger entries reserved for outages. */
const outageReserve = 1_000;

/**
 * Decides what to send to a channel, and when. It is level-triggered: each call compares the
 * current problems with the ledger, so it doesn't matter which node sent what, or which events this
 * node missed. Its only state is how long each difference has lasted.
 */
export class Alerter {
  readonly #periods: Periods;
  /** How long each problem has been visible. */
  readonly #seen = new Stopwatches();
  /** How long each problem has warranted an alert, not counting the time that it was unknown. */
  readonly #opening = new Stopwatches();
  /** How long each open alert's problem has been gone. */
  readonly #closing = new Stopwatches();
  /** The times at which each node failed within the last `repeat_window` period. */
  readonly #failures = new Map<string, readonly number[]>();
  /**
   * Alerts that this node failed to deliver, each with the timestamp of its ledger entry at the
   * time of the failure.
   */
  readonly #undelivered = new Map<string, { subject: Subject; entryAtMs: number | undefined }>();

  constructor(periods: Periods) {
    this.#periods = periods;
  }

  /**
   * Returns the changes to send now. Call it about once a second. The same changes are returned
   * until they have been recorded in the ledger.
   */
  due(assessment: Assessment, ledger: Ledger, now: Now): Changes {
    const { groupWaitMs } = this.#periods;
    const unreported = this.#unreported(assessment, ledger, now);
    const alertable = unreported.filter((problem) => this.#isAlertable(problem, now));
    const agesMs = this.#opening.run(keysOf(alertable), now, assessment.unknown.map(keyOf));
    const closed = this.#closings(assessment, ledger, now);
    if (alertable.length === 0) return { opened: [], closed };

    const hasSettled =
      agesMs.every((ageMs) => ageMs >= groupWaitMs) ||
      agesMs.some((ageMs) => ageMs >= collectLimit * groupWaitMs);
    if (!hasSettled) return noChanges;
    // Problems that are not due yet probably caused the outage, so include them in the same
    // message.
    const hasOutage = alertable.some(
      ({ subject, mayBeOutage }) => subject.type === 'outage' || mayBeOutage,
    );
    const opened = (hasOutage ? unreported : alertable).map(({ subject, isInDoubt }) => ({
      subject,
      isFlapping: this.#isFlapping(keyOf(subject), ledger, now),
      ...(isInDoubt && { isInDoubt }),
    }));
    return { opened, closed };
  }

  /**
   * Records a failed delivery, so that a problem that clears before the retry is still mentioned.
   */
  deliveryFailed({ opened }: Changes, ledger: Ledger): void {
    for (const { subject } of opened) {
      const key = keyOf(subject);
      if (this.#undelivered.size < entryLimit && !ledger.isOpen(key))
        this.#undelivered.set(key, { subject, entryAtMs: ledger.entry(key)?.atMs });
    }
  }

  /** Returns the problems that no open alert describes, most severe first, up to the ledger's capacity. */
  #unreported({ problems }: Assessment, ledger: Ledger, now: Now): Problem[] {
    this.#countFailures(problems, now);
    const noticeable = problems.filter(({ urgency }) => urgency !== 'with-outage');
    this.#seen.run(keysOf(noticeable), now);
    const room = entryLimit - ledger.openEntries().length;
    return problems
      .filter(({ subject, isInDoubt }) => {
        const alert = ledger.entry(keyOf(subject))?.alert;
        return alert === undefined || (alert.isInDoubt && !isInDoubt);
      })
      .sort((one, other) => bySeverity(one.subject, other.subject))
      .filter(
        ({ subject }, index) => index < room - (subject.type === 'outage' ? 0 : outageReserve),
      );
  }

  #countFailures(problems: readonly Problem[], { monotonicMs }: Now): void {
    for (const [key, timesMs] of this.#failures) {
      const recent = timesMs.filter((atMs) => monotonicMs - atMs < this.#periods.repeatWindowMs);
      if (recent.length === 0) this.#failures.delete(key);
      else this.#failures.set(key, recent.slice(-repeatedFailures));
    }
    for (const key of keysOf(problems.filter(({ urgency }) => urgency === 'if-it-lasts')))
      if (!this.#seen.isRunning(key))
        this.#failures.set(key, [...(this.#failures.get(key) ?? []), monotonicMs]);
  }

  #isAlertable({ subject, urgency }: Problem, now: Now): boolean {
    if (urgency !== 'if-it-lasts') return urgency === 'now';
    const key = keyOf(subject);
    // Subtract `group_wait`, which is added later, so that the message goes out after `failed_for`.
    const waitMs = this.#periods.failedForMs - this.#periods.groupWaitMs;
    return this.#seen.ageMs(key, now) >= waitMs || this.#failsRepeatedly(key);
  }

  #failsRepeatedly(key: string): boolean {
    return (this.#failures.get(key)?.length ?? 0) >= repeatedFailures;
  }

  #isFlapping(key: string, ledger: Ledger, { wallMs }: Now): boolean {
    const { alert, atMs = -Infinity } = ledger.entry(key) ?? {};
    if (alert !== undefined) return alert.isFlapping;
    const sinceRecoveryMs = Math.abs(wallMs - atMs);
    return sinceRecoveryMs < this.#periods.repeatWindowMs || this.#failsRepeatedly(key);
  }

  /** Returns the alerts whose problem has been gone for long enough. */
  #closings(assessment: Assessment, ledger: Ledger, now: Now): Closing[] {
    const { groupWaitMs, repeatWindowMs } = this.#periods;
    const entries = [...ledger.openEntries(), ...this.#undeliveredEntries(assessment, ledger, now)];
    const gone = entries.flatMap((entry) => {
      const outcome = assessment.outcomeOf(entry.subject);
      return outcome === undefined ? [] : [{ ...entry, outcome }];
    });
    this.#closing.run(keysOf(gone), now);
    const overdueMs = ({ subject, alert, outcome }: (typeof gone)[number]) => {
      const stableMs = alert?.isFlapping && outcome === 'recovered' ? repeatWindowMs : 0;
      const isOfHandler = subject.type === 'warning' && subject.warning.startsWith('handler.');
      const waitMs = Math.max(groupWaitMs, stableMs, isOfHandler ? handlerReturnMs : 0);
      return this.#closing.ageMs(keyOf(subject), now) - waitMs;
    };
    const ready = gone.filter((entry) => overdueMs(entry) >= 0);

    const readyKeys = new Set(keysOf(ready));
    const stragglers = entries.filter(
      ({ subject }) => !isWarning(subject) && !readyKeys.has(keyOf(subject)),
    );
    const stragglerTimesMs = [...new Set(stragglers.map(({ atMs }) => atMs))];
    // A warning about a service may be the effect of a node's absence, so it waits for that node.
    const waitsForOthers = ({ subject, atMs }: Entry) =>
      subject.type !== 'warning' &&
      stragglerTimesMs.some((otherMs) => Math.abs(otherMs - atMs) <= sameCauseMs);
    const hasWaitedEnough = ready.some((entry) => overdueMs(entry) >= stragglerMs);
    return ready
      .filter((entry) => hasWaitedEnough || !waitsForOthers(entry))
      .map(({ subject, outcome, alert }) => ({
        subject,
        outcome,
        wasReported: alert !== undefined,
      }))
      .sort((one, other) => bySeverity(one.subject, other.subject));
  }

  #undeliveredEntries({ problems }: Assessment, ledger: Ledger, { wallMs }: Now): Entry[] {
    // If this node is isolated, drop its undelivered alerts. They were based on a false view of the
    // cluster, and the other nodes have already reported this node as failed.
    if (problems.some(({ subject }) => subject.type === 'isolation')) this.#undelivered.clear();
    for (const [key, { subject, entryAtMs }] of this.#undelivered)
      if (subject.type === 'isolation' || ledger.entry(key)?.atMs !== entryAtMs)
        this.#undelivered.delete(key);
    return [...this.#undelivered.values()].map(({ subject }) => ({ subject, atMs: wallMs }));
  }
}

function keysOf(all: readonly { readonly subject: Subject }[]): string[] {
  return all.map(({ subject }) => keyOf(subject));
}
