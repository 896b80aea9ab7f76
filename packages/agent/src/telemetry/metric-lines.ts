import type { Metric } from '@tserf/core/internal';

/**
 * Converts metric readings to statsd and statsite lines (protocol/agent §13.3): a gauge's value, a
 * counter's increase since the last reading, and each new value of a sample. If a sample has many
 * values, only the newest are sent.
 */
export class MetricLines {
  readonly #nameOf: (metric: Metric) => string;
  readonly #before = new Map<string, { readonly count: number; readonly sum: number }>();

  constructor(nameOf: (metric: Metric) => string) {
    this.#nameOf = nameOf;
  }

  since(metrics: readonly Metric[]): string[] {
    return metrics.flatMap((metric) => {
      const name = this.#nameOf(metric);
      if (metric.type === 'gauge') return [line(name, metric.value, 'g')];
      const { count, sum, newest } = metric;
      const before = this.#before.get(name) ?? { count: 0, sum: 0 };
      if (count <= before.count) return [];
      this.#before.set(name, { count, sum });
      if (metric.type === 'counter') return [line(name, sum - before.sum, 'c')];
      return newest.slice(before.count - count).map((value) => line(name, value, 'ms'));
    });
  }
}

function line(name: string, value: number, type: string): string {
  return `${name.replace(/[:\s|]/g, '_')}:${value.toFixed(6)}|${type}\n`;
}

/**
 * Formats a metric for humans: a gauge's value, a counter's total since startup, or a sample's
 * mean.
 */
export function metricText(metric: Metric): string {
  const { name, label, type } = metric;
  const whole = label === undefined ? name : `${name}.${label}`;
  if (type === 'gauge') return `${whole}: ${shown(metric.value)}`;
  if (type === 'counter') return `${whole}: ${shown(metric.sum)}`;
  return `${whole}: ${metric.count} values, mean ${shown(metric.sum / metric.count)}`;
}

function shown(value: number): string {
  return String(Number(value.toFixed(3)));
}
