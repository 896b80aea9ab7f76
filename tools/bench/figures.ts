import type { CommandLine } from '../../test/harness/agents.ts';

/** The two implementations under comparison. */
interface Implementations {
  readonly serf: CommandLine;
  readonly tserf: CommandLine;
}

/** One metric, sampled alternately for the baseline and for tserf. */
export interface Figure {
  readonly what: string;
  readonly unit: string;
  /** Label of the baseline. Default: Serf. */
  readonly against?: string;
  readonly base: readonly number[];
  readonly tserf: readonly number[];
}

/** The command line's options for individual benchmarks. */
interface Options {
  readonly members: number;
  readonly deploys: number;
  readonly apps: number;
  readonly agents: number;
  readonly experiments: readonly string[];
}

export type Benchmark = (
  implementations: Implementations,
  options: Options,
) => Promise<readonly Figure[]>;

/**
 * The median and range over all runs. A wide range means that the machine was busy with other work.
 */
interface Summary {
  readonly median: number;
  readonly lowest: number;
  readonly highest: number;
}

/** Divides tserf's result by the baseline. */
export function ratioOf({ base, tserf }: Figure): Summary {
  const ratios = tserf.map((value, run) => value / (base[run] ?? Number.NaN));
  return { ...summaryOf(ratios), median: median(tserf) / median(base) };
}

/** A count can be zero, which leaves nothing to divide by, and no place on a logarithmic scale. */
export function hasRatio({ base, tserf }: Figure): boolean {
  return median(base) > 0 && median(tserf) > 0;
}

export function summaryOf(values: readonly number[]): Summary {
  return {
    median: median(values),
    lowest: Math.min(...values),
    highest: Math.max(...values),
  };
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}

/** Alternates between Serf and tserf, so that background load affects both equally. */
export async function interleave<T>(
  { serf, tserf }: Implementations,
  runs: number,
  measure: (line: CommandLine) => Promise<T>,
): Promise<{ readonly serf: readonly T[]; readonly tserf: readonly T[] }> {
  const results = { serf: [] as T[], tserf: [] as T[] };
  for (let run = 0; run < runs; run += 1) {
    results.serf.push(await measure(serf));
    results.tserf.push(await measure(tserf));
  }
  return results;
}

/** Extracts one metric from results that contain several. */
export function figureOf<T>(
  results: { readonly serf: readonly T[]; readonly tserf: readonly T[] },
  what: string,
  unit: string,
  pick: (result: T) => number,
): Figure {
  return { what, unit, base: results.serf.map(pick), tserf: results.tserf.map(pick) };
}

export function textOf(figure: Figure): string {
  const { what, unit, against = 'Serf', base, tserf } = figure;
  const columns = [
    what.padEnd(56),
    `${against} ${shown(summaryOf(base))}`.padEnd(30),
    `tserf ${shown(summaryOf(tserf))}`.padEnd(30),
    unit.padEnd(4),
    hasRatio(figure) ? `ratio ${shown(ratioOf(figure))}` : '',
  ];
  return columns.join(' ').trimEnd();
}

function shown({ median, lowest, highest }: Summary): string {
  if (lowest === highest) return String(Number(median.toPrecision(median < 1_000 ? 3 : 4)));
  return `${short(median)} (${short(lowest)}–${short(highest)})`;
}

export function short(value: number): string {
  return value >= 100 ? value.toFixed(0) : String(Number(value.toPrecision(2)));
}
