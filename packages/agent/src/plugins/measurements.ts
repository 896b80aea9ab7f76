import type { GaugeRecord } from '@tserf/client';

/**
 * Limits on counters and gauges, whose names and labels may come from other machines. Beyond these
 * limits, new counters and gauges are ignored.
 */
const limits = { counters: 100, counterName: 100, gauges: 1_000 };

/**
 * All handler records must fit in one query reply, so they include fewer gauges and shorter labels
 * than the metrics.
 */
const shown = { gauges: 100, labels: 10, characters: 100 };

/** The counters of a plugin. */
export class Counters {
  readonly #values = new Map<string, number>();

  readonly add = (name: string, by = 1): void => {
    // Reject invalid increments, because one bad value would make all of the agent's metrics
    // unreadable.
    if (!Number.isFinite(by) || by < 0)
      throw new Error(
        `invalid increment for counter "${name}": ${by} (counters can only increase)`,
      );
    const key = String(name).slice(0, limits.counterName);
    if (this.#values.has(key) || this.#values.size < limits.counters)
      this.#values.set(key, (this.#values.get(key) ?? 0) + by);
  };

  values(): Record<string, number> {
    return Object.fromEntries(this.#values);
  }
}

/** A set of gauges. */
export class Gauges {
  /** By name and labels. */
  readonly #values = new Map<string, GaugeRecord>();
  readonly #limit: number;

  constructor(limit = limits.gauges) {
    this.#limit = limit;
  }

  readonly set = (
    name: string,
    value: number | undefined,
    labels: GaugeRecord['labels'] = {},
  ): void => {
    checkGauge(name, value, labels);
    const key = JSON.stringify([name, labels]);
    if (value === undefined) this.#values.delete(key);
    else if (this.#values.has(key) || this.#values.size < this.#limit)
      this.#values.set(key, { name, value, labels: { ...labels } });
  };

  all(): GaugeRecord[] {
    return [...this.#values.values()];
  }

  /**
   * Returns a truncated list for handler records. Non-finite values are dropped because JSON cannot
   * represent them.
   */
  summary(): GaugeRecord[] {
    const short = (text: string) => String(text).slice(0, shown.characters);
    const finite = this.all().filter(({ value }) => Number.isFinite(value));
    return finite.slice(0, shown.gauges).map(({ name, value, labels }) => {
      const entries = Object.entries(labels).slice(0, shown.labels);
      return {
        name: short(name),
        value,
        labels: Object.fromEntries(entries.map((entry) => entry.map(short))),
      };
    });
  }
}

/** @throws {Error} If the gauge cannot be exported as a metric. */
export function checkGauge(name: string, value: unknown, labels: GaugeRecord['labels'] = {}): void {
  const invalid = [name, ...Object.keys(labels)].find((each) => !/^[a-z_][a-z\d_]*$/.test(each));
  if (invalid !== undefined)
    throw new Error(`invalid gauge or label name "${invalid}" (example: queue_length)`);
  if (value !== undefined && typeof value !== 'number')
    throw new Error(`invalid value for gauge "${name}": ${value} (expected a number)`);
}
