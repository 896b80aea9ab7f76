/** Number of recent values that each counter and sample keeps. */
const keptValues = 64;

/**
 * Maximum number of labels per metric. Additional labels are ignored. The limit is needed because
 * labels include event names, which other members control.
 */
const labelLimit = 1_000;

/** The upper bounds of a histogram's buckets. */
const bucketBoundsMs: readonly number[] = [
  1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000,
];

/**
 * A counter accumulates, a gauge has a current value, and a sample measures sizes or durations. A
 * histogram is a sample of durations that also has `buckets`.
 */
type MetricType = 'counter' | 'gauge' | 'sample' | 'histogram';

/** The metrics that a registry knows, by name. */
export type MetricTable = Readonly<Record<string, MetricType>>;

/** The totals of a counter or a sample since startup. */
export interface Measured {
  readonly count: number;
  readonly sum: number;
  /** The most recent values, oldest first. */
  readonly newest: readonly number[];
  /** For the durations of requests, how many were up to each bound and above the one before. */
  readonly buckets?: readonly { readonly upToMs: number; readonly count: number }[];
}

/**
 * A snapshot of one metric, as plain data. `label` distinguishes series with the same name. For
 * example, `serf.events` has one series per event name.
 */
export type Metric = { readonly name: string; readonly label?: string | undefined } & (
  | { readonly type: 'gauge'; readonly value: number }
  | ({ readonly type: 'counter' | 'sample' } & Measured)
);

type NameOf<Table extends MetricTable, Type extends MetricType> = {
  [Name in keyof Table]: Table[Name] extends Type ? Name : never;
}[keyof Table] &
  string;

interface Series {
  readonly name: string;
  readonly label: string | undefined;
  count: number;
  sum: number;
  /** A ring buffer. The next value goes to index `count % keptValues`. */
  readonly values: number[];
  readonly buckets: { readonly upToMs: number; count: number }[] | undefined;
}

/**
 * A registry of counters, gauges and samples. Totals are cumulative and reading doesn't reset them,
 * so any number of readers can compute their own deltas.
 */
export class Metrics<Table extends MetricTable> {
  readonly #table: Table;
  /** The series, keyed by metric name and then by label. */
  readonly #series = new Map<string, Map<string | undefined, Series>>();
  readonly #observed: { name: string; label: string | undefined; read: () => number }[] = [];

  constructor(table: Table) {
    this.#table = table;
  }

  /** Increments a counter or records a sample. */
  add(name: NameOf<Table, 'counter' | 'sample' | 'histogram'>, value = 1, label?: string): void {
    const series = this.#series.get(name)?.get(label) ?? this.#create(name, label);
    if (series === undefined) return;
    series.values[series.count % keptValues] = value;
    series.count += 1;
    series.sum += value;
    const bucket = series.buckets?.find(({ upToMs }) => value <= upToMs);
    if (bucket !== undefined) bucket.count += 1;
  }

  /** Sets a gauge. */
  set(name: NameOf<Table, 'gauge'>, value: number, label?: string): void {
    const series = this.#series.get(name)?.get(label) ?? this.#create(name, label);
    if (series !== undefined) series.sum = value;
  }

  /** Registers a callback that provides a gauge's value or a counter's total. */
  observe(name: NameOf<Table, 'counter' | 'gauge'>, read: () => number, label?: string): void {
    this.#observed.push({ name, label, read });
  }

  /** The total of a counter or a sample. */
  total(name: NameOf<Table, 'counter' | 'sample'>, label?: string): number {
    return this.#series.get(name)?.get(label)?.sum ?? 0;
  }

  /** All metrics that have a value. */
  read(): Metric[] {
    const observed = this.#observed.map(({ name, label, read }): Metric => {
      const value = read();
      if (this.#table[name] === 'gauge') return { type: 'gauge', name, label, value };
      return { type: 'counter', name, label, count: value, sum: value, newest: [1] };
    });
    const all = [...this.#series.values()].flatMap((labeled) => [...labeled.values()]);
    const added = all.map(({ values, buckets, ...series }): Metric => {
      const { name, label, sum } = series;
      const type = this.#table[name] ?? 'counter';
      if (type === 'gauge') return { type, name, label, value: sum };
      const oldest = series.count % keptValues;
      const newest =
        series.count <= keptValues
          ? [...values]
          : [...values.slice(oldest), ...values.slice(0, oldest)];
      if (type !== 'histogram') return { type, ...series, newest };
      return {
        type: 'sample',
        ...series,
        newest,
        buckets: buckets?.map((each) => ({ ...each })) ?? [],
      };
    });
    return [...observed, ...added];
  }

  #create(name: string, label: string | undefined): Series | undefined {
    const labeled = this.#series.get(name) ?? new Map<string | undefined, Series>();
    if (label !== undefined && labeled.size >= labelLimit) return undefined;
    const isHistogram = this.#table[name] === 'histogram';
    const buckets = isHistogram
      ? bucketBoundsMs.map((upToMs) => ({ upToMs, count: 0 }))
      : undefined;
    const series = { name, label, count: 0, sum: 0, values: [], buckets };
    labeled.set(label, series);
    this.#series.set(name, labeled);
    return series;
  }
}

/**
 * Returns the metrics without dots in their names as decimal strings, which `stats` shows next to
 * Serf's own keys. Names with dots are Serf's statsd metrics.
 */
export function statsOf(metrics: readonly Metric[]): Record<string, string> {
  const entries = metrics
    .filter(({ name }) => !name.includes('.'))
    .map((metric) => [
      metric.label === undefined ? metric.name : `${metric.name}_${metric.label}`,
      String(metric.type === 'gauge' ? metric.value : metric.sum),
    ]);
  return Object.fromEntries(entries);
}
