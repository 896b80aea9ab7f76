/*
 * Prometheus's text format 0.0.4. Writing it takes less than a library would add to every service
 * that embeds a node.
 */

import type { Measured } from '../swim/metrics.js';

export type Labels = Readonly<Record<string, string>>;

/** A family whose name ends in `_total` is a counter, and one in `_seconds` is a histogram. */
export type Families<Name extends string = string> = Readonly<
  Record<Name, { readonly labels: readonly string[]; readonly help: string }>
>;

interface Family {
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** By name and labels. */
  readonly series: Map<string, number>;
}

/** The metrics of one scrape. All names get the prefix `tserf_`. */
export class MetricsPage<Name extends string> {
  readonly #declared: Families<Name>;
  readonly #families = new Map<string, Family>();
  readonly #gaugeKeys = new Map<string, string>();

  constructor(declared: Families<Name>) {
    this.#declared = declared;
  }

  /** Adds a series with the current value of a gauge, or the total of a counter since startup. */
  add(name: Name, value: number, labels: Labels = {}): void {
    const { help } = this.#declared[name];
    if (!name.endsWith('_total')) this.gauge(name, help, value, labels);
    else this.#count(this.#family(name, 'counter', help), seriesOf(name, labels), value);
  }

  /** Sets a gauge that needn't be declared. */
  gauge(name: string, help: string, value: number, labels: Labels): void {
    // The order of the labels must not make two series of one.
    const sorted = JSON.stringify([name, Object.entries(labels).sort()]);
    const key = this.#gaugeKeys.getOrInsert(sorted, seriesOf(name, labels));
    this.#family(name, 'gauge', help).series.set(key, value);
  }

  histogram(name: Name, { count, sum, buckets = [] }: Measured, labels: Labels): void {
    const family = this.#family(name, 'histogram', this.#declared[name].help);
    const bucketOf = (le: string) => seriesOf(`${name}_bucket`, { ...labels, le });
    let below = 0;
    for (const bucket of buckets) {
      below += bucket.count;
      this.#count(family, bucketOf(String(bucket.upToMs / 1_000)), below);
    }
    this.#count(family, bucketOf('+Inf'), count);
    this.#count(family, seriesOf(`${name}_sum`, labels), sum / 1_000);
    this.#count(family, seriesOf(`${name}_count`, labels), count);
  }

  text(): string {
    const texts = this.#families.entries().map(([name, { type, help, series }]) => {
      const lines = series.entries().map(([key, value]) => `${key} ${numberText(value)}\n`);
      return `# HELP tserf_${name} ${help}\n# TYPE tserf_${name} ${type}\n${[...lines].join('')}\n`;
    });
    return [...texts].join('');
  }

  #family(name: string, type: Family['type'], help: string): Family {
    return this.#families.getOrInsertComputed(name, () => ({ type, help, series: new Map() }));
  }

  /** Labels that were distinct may have become equal, for example by redaction. */
  #count({ series }: Family, key: string, value: number): void {
    series.set(key, (series.get(key) ?? 0) + value);
  }
}

function seriesOf(name: string, labels: Labels): string {
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${escaped(value)}"`);
  return pairs.length === 0 ? `tserf_${name}` : `tserf_${name}{${pairs.join(',')}}`;
}

function escaped(value: string): string {
  return value.toWellFormed().replace(/[\\"]/g, '\\$&').replaceAll('\n', '\\n');
}

function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return '+Inf';
  return value === Number.NEGATIVE_INFINITY ? '-Inf' : String(value);
}
