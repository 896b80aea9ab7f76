import { join } from 'node:path';
import { z } from 'zod';
import { type StateFormat, validEntries } from '../state/format.js';
import type { StateFile } from '../state/state-file.js';
import type { StateFiles } from '../state/state-files.js';
import { reasonOf } from '../system/reason-of.js';
import type { Downtime } from './service-report.js';

const time = z.number().nonnegative();

/** Healthy and total observed milliseconds, keyed by the index of the minute, hour or day. */
const sharesSchema = z.record(z.string(), z.tuple([time, time]));
type Shares = z.output<typeof sharesSchema>;

const recordSchema = z.object({
  isDown: z.boolean(),
  /** Reason for the most recent failure. */
  reason: z.string().optional(),
  /** The warning of the most recent check that passed. */
  warning: z.string().optional(),
  /** When the service last went down or came up. */
  sinceMs: time,
  minutes: sharesSchema.default(() => ({})),
  hours: sharesSchema,
  days: sharesSchema,
});

/** The persisted state of a service. */
type ServiceRecord = z.output<typeof recordSchema>;

const entrySchema = z.tuple([z.string(), recordSchema]);

const fileSchema = z.object({
  /**
   * The value of the history clock (see `CheckHistory`) when the file was written. `savedMs` is the
   * wall-clock time at the same moment.
   */
  clockMs: time,
  savedMs: z.number(),
  services: z.array(entrySchema),
});

type SavedHistory = z.output<typeof fileSchema> | undefined;

/** @public Exported for the test of recorded formats. */
export const checkHistoryFormat: StateFormat<SavedHistory> = {
  version: 1,
  kind: 'cache',
  schema: fileSchema,
  empty: undefined,
  salvage: (data) =>
    fileSchema.parse({
      ...Object(data),
      services: validEntries(entrySchema, Object(data).services),
    }),
};

export interface CheckHistoryHost {
  /** The data directory. It is created on first access, which may throw. */
  readonly dir: string;
  readonly stateFiles: StateFiles;
  problem(text: string | undefined): void;
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
const retention = { minutes: 60, hours: 24, days: 30 };
const saveMs = 60_000;

/**
 * Persists the uptime of this node's services across restarts. It keeps its own monotonic
 * clock (the history clock), and uses the wall clock only to measure the time between agent runs.
 */
export class CheckHistory {
  readonly services = new Map<string, ServiceRecord>();
  readonly #host: CheckHistoryHost;
  /** The history clock's value when `performance.now()` was 0. */
  #originMs = -performance.now();
  #savedMs = Number.NEGATIVE_INFINITY;

  constructor(host: CheckHistoryHost) {
    this.#host = host;
  }

  /**
   * Loads the state saved before the last restart. Reading the file and creating its directory are
   * synchronous, but happen only once.
   */
  restore(): void {
    const saved = this.#open()?.value;
    if (saved === undefined) return;
    const { clockMs, savedMs, services } = saved;
    // Clamp the gap, because the wall clock may have been wrong when the file was saved, or may
    // be wrong now.
    const awayMs = Math.min(Math.max(0, Date.now() - savedMs), retention.days * dayMs);
    this.#originMs += clockMs + awayMs;
    // Drop services whose last result is older than the retention period, such as services that
    // the plugin no longer watches.
    const firstDay = Math.floor(this.#nowMs() / dayMs) - retention.days;
    for (const [name, record] of services)
      if (shareOf(record.days, firstDay) !== undefined) this.services.set(name, record);
  }

  /**
   * Records a check result, weighted by the time until the next check. If `everyMs` is 0, only the
   * state is updated.
   */
  add(
    name: string,
    { isDown, reason, warning }: Pick<ServiceRecord, 'isDown' | 'reason' | 'warning'>,
    isHealthy: boolean,
    everyMs: number,
  ): void {
    const nowMs = this.#nowMs();
    const old = this.services.get(name) ?? newRecord(nowMs, isDown);
    const sinceMs = old.isDown === isDown ? old.sinceMs : nowMs;
    const { minutes, hours, days } = old;
    this.services.set(name, { isDown, reason, warning, sinceMs, minutes, hours, days });
    addPeriod(old, nowMs, isHealthy, everyMs);
    if (old.isDown !== isDown || nowMs - this.#savedMs > saveMs) void this.save();
  }

  /** Records downtime that has just ended. At most a day of it counts. */
  addDowntime(name: string, { forMs, reason }: Downtime): void {
    const nowMs = this.#nowMs();
    const old = this.services.get(name) ?? newRecord(nowMs, false);
    this.services.set(name, { ...old, reason, sinceMs: old.isDown ? old.sinceMs : nowMs });
    for (let leftMs = Math.min(Math.round(forMs), dayMs); leftMs > 0; leftMs -= minuteMs)
      addPeriod(old, Math.max(0, nowMs - leftMs), false, Math.min(leftMs, minuteMs));
    void this.save();
  }

  /** Returns how long the service has been in its current state, and its uptime ratios. */
  summary(name: string) {
    const record = this.services.get(name);
    if (record === undefined) return undefined;
    const nowMs = this.#nowMs();
    const today = Math.floor(nowMs / dayMs);
    return {
      forMs: Math.max(0, nowMs - record.sinceMs),
      day: shareOf(record.hours, Math.floor(nowMs / hourMs) - retention.hours),
      week: shareOf(record.days, today - 7),
      month: shareOf(record.days, today - retention.days),
    };
  }

  /**
   * Returns one character per minute of the last hour, oldest first: `1` for healthy, `0` if a
   * check failed, and `-` if none ran.
   */
  lastHour(name: string): string {
    const first = Math.floor(this.#nowMs() / minuteMs) - retention.minutes + 1;
    return Array.from({ length: retention.minutes }, (_, index) => {
      const share = this.services.get(name)?.minutes[first + index];
      return share === undefined ? '-' : Number(share[0] === share[1]);
    }).join('');
  }

  /** Writes the file. Failures are reported, and the next save retries. */
  async save(): Promise<void> {
    if (this.services.size === 0 && this.#savedMs === Number.NEGATIVE_INFINITY) return;
    this.#savedMs = this.#nowMs();
    const saved = { clockMs: this.#savedMs, savedMs: Date.now(), services: [...this.services] };
    const file = this.#open();
    if (file !== undefined) this.#host.problem(await file.save(saved));
  }

  /** Returns undefined if the directory cannot be created. */
  #open(): StateFile<SavedHistory> | undefined {
    try {
      return this.#host.stateFiles.openSync(
        join(this.#host.dir, 'check-history.json'),
        checkHistoryFormat,
      );
    } catch (error) {
      this.#host.problem(`cannot save the check history of services: ${reasonOf(error)}`);
      return undefined;
    }
  }

  #nowMs(): number {
    return Math.round(this.#originMs + performance.now());
  }
}

function newRecord(sinceMs: number, isDown: boolean): ServiceRecord {
  return { sinceMs, isDown, minutes: {}, hours: {}, days: {} };
}

function addPeriod(record: ServiceRecord, atMs: number, isHealthy: boolean, forMs: number): void {
  addShare(record.minutes, Math.floor(atMs / minuteMs), retention.minutes, isHealthy, forMs);
  addShare(record.hours, Math.floor(atMs / hourMs), retention.hours, isHealthy, forMs);
  addShare(record.days, Math.floor(atMs / dayMs), retention.days, isHealthy, forMs);
}

function addShare(shares: Shares, at: number, count: number, isHealthy: boolean, ms: number): void {
  if (ms === 0) return;
  const [healthyMs, totalMs] = shares[at] ?? [0, 0];
  shares[at] = [healthyMs + (isHealthy ? ms : 0), totalMs + ms];
  if (totalMs > 0) return;
  for (const key of Object.keys(shares)) if (Number(key) <= at - count) delete shares[key];
}

/**
 * Returns the uptime ratio since `after`, from 0 to 1, or undefined if there is no data for that
 * period.
 */
function shareOf(shares: Shares, after: number): number | undefined {
  const known = Object.entries(shares).filter(([key]) => Number(key) > after);
  const sum = (index: 0 | 1) => known.reduce((total, [, share]) => total + share[index], 0);
  return sum(1) === 0 ? undefined : sum(0) / sum(1);
}
