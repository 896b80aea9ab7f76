import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorCode, readJson, replaceFile } from '@tserf/core/internal';
import { z } from 'zod';
import { reasonOf } from '../system/reason-of.js';

const time = z.number().nonnegative();

/** The observed time, and how much of it the service was fine, in milliseconds: by the number of a minute, hour or day. */
const sharesSchema = z.record(z.string(), z.tuple([time, time]));
type Shares = z.output<typeof sharesSchema>;

const recordSchema = z.object({
  isDown: z.boolean(),
  /** Reason for the most recent failure. */
  reason: z.string().optional(),
  /** The warning of the most recent check that passed. */
  warning: z.string().optional(),
  /** When it went down or up. */
  sinceMs: time,
  minutes: sharesSchema.default(() => ({})),
  hours: sharesSchema,
  days: sharesSchema,
});

/** What is remembered of a service. */
type ServiceRecord = z.output<typeof recordSchema>;

const fileSchema = z.object({
  /** The time of the history when the file was written, and that of the machine. */
  clockMs: time,
  savedMs: z.number(),
  services: z.record(z.string(), recordSchema),
});

export interface AvailabilityHost {
  /** Created on first use, which may throw. */
  readonly dir: string;
  readonly log: { warn(text: string): void };
  problem(text: string | undefined): void;
}

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
const kept = { minutes: 60, hours: 24, days: 30 };
const saveMs = 60_000;

/**
 * Remembers the services of this node over restarts. It has a clock of its own, which stands still when the clock of the machine jumps: only
 * the time between two runs of the agent is taken from there.
 */
export class Availability {
  readonly services = new Map<string, ServiceRecord>();
  readonly #host: AvailabilityHost;
  /** The time of the history when `performance.now()` was 0. */
  #originMs = -performance.now();
  #savedMs = Number.NEGATIVE_INFINITY;
  #saving: Promise<void> | undefined;
  #knownPath: string | undefined;

  constructor(host: AvailabilityHost) {
    this.#host = host;
  }

  /** Reads what was saved before the last restart. It blocks once, like the creation of the directory. */
  restore(): void {
    try {
      const saved = readJson(fileSchema, readFileSync(this.#path));
      if (saved === undefined) throw new Error('the file is damaged');
      const { clockMs, savedMs, services } = saved;
      // The clock may have been wrong then, or may be wrong now.
      const awayMs = Math.min(Math.max(0, Date.now() - savedMs), kept.days * dayMs);
      this.#originMs += clockMs + awayMs;
      // Services that the plugin no longer has are dropped when their last result is too old to count.
      const firstDay = Math.floor(this.#nowMs() / dayMs) - kept.days;
      for (const [name, record] of Object.entries(services))
        if (shareOf(record.days, firstDay) !== undefined) this.services.set(name, record);
    } catch (error) {
      if (errorCode(error) !== 'ENOENT')
        this.#host.log.warn(`resetting the availability history of services: ${reasonOf(error)}`);
    }
  }

  /** Adds the result of a check, which stands for the time until the next one. With an `everyMs` of 0, only the state changes. */
  add(
    name: string,
    { isDown, reason, warning }: Pick<ServiceRecord, 'isDown' | 'reason' | 'warning'>,
    isHealthy: boolean,
    everyMs: number,
  ): void {
    const nowMs = this.#nowMs();
    const old = this.services.get(name) ?? {
      sinceMs: nowMs,
      isDown,
      minutes: {},
      hours: {},
      days: {},
    };
    const sinceMs = old.isDown === isDown ? old.sinceMs : nowMs;
    const { minutes, hours, days } = old;
    this.services.set(name, { isDown, reason, warning, sinceMs, minutes, hours, days });
    addShare(minutes, Math.floor(nowMs / minuteMs), kept.minutes, isHealthy, everyMs);
    addShare(hours, Math.floor(nowMs / hourMs), kept.hours, isHealthy, everyMs);
    addShare(days, Math.floor(nowMs / dayMs), kept.days, isHealthy, everyMs);
    if (old.isDown !== isDown || nowMs - this.#savedMs > saveMs) void this.save();
  }

  /** For how long the service has been up or down, and the shares of the time in which it was fine. */
  summary(name: string) {
    const record = this.services.get(name);
    if (record === undefined) return undefined;
    const nowMs = this.#nowMs();
    const today = Math.floor(nowMs / dayMs);
    return {
      forMs: Math.max(0, nowMs - record.sinceMs),
      day: shareOf(record.hours, Math.floor(nowMs / hourMs) - kept.hours),
      week: shareOf(record.days, today - 7),
      month: shareOf(record.days, today - kept.days),
    };
  }

  /** A character for each minute of the last hour, oldest first. `1`: fine, `0`: a check has failed, `-`: there was none. */
  lastHour(name: string): string {
    const first = Math.floor(this.#nowMs() / minuteMs) - kept.minutes + 1;
    return Array.from({ length: kept.minutes }, (_, index) => {
      const share = this.services.get(name)?.minutes[first + index];
      return share === undefined ? '-' : Number(share[0] === share[1]);
    }).join('');
  }

  /** Writes the file. A failure is reported, and the next save tries again. On a disk that hangs, there is only one attempt. */
  save(): Promise<void> {
    this.#saving ??= this.#write().finally(() => {
      this.#saving = undefined;
    });
    return this.#saving;
  }

  async #write(): Promise<void> {
    if (this.services.size === 0) return;
    this.#savedMs = this.#nowMs();
    const services = Object.fromEntries(this.services);
    const content = { clockMs: this.#savedMs, savedMs: Date.now(), services };
    try {
      await replaceFile(this.#path, JSON.stringify(content), 0o600);
      this.#host.problem(undefined);
    } catch (error) {
      this.#host.problem(`cannot save the availability of services: ${reasonOf(error)}`);
    }
  }

  /** Throws if the directory cannot be created. */
  get #path(): string {
    this.#knownPath ??= join(this.#host.dir, 'availability.json');
    return this.#knownPath;
  }

  #nowMs(): number {
    return Math.round(this.#originMs + performance.now());
  }
}

function addShare(shares: Shares, at: number, count: number, isHealthy: boolean, ms: number): void {
  if (ms === 0) return;
  const [fineMs, allMs] = shares[at] ?? [0, 0];
  shares[at] = [fineMs + (isHealthy ? ms : 0), allMs + ms];
  if (allMs > 0) return;
  for (const key of Object.keys(shares)) if (Number(key) <= at - count) delete shares[key];
}

/** The share since `after`, from 0 to 1. Undefined if nothing is known about this time. */
function shareOf(shares: Shares, after: number): number | undefined {
  const known = Object.entries(shares).filter(([key]) => Number(key) > after);
  const sum = (index: 0 | 1) => known.reduce((total, [, share]) => total + share[index], 0);
  return sum(1) === 0 ? undefined : sum(0) / sum(1);
}
