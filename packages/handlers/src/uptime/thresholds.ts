import { diskUsage, memoryUsage, reasonOf } from '@tserf/agent/experimental';
import { duration, type Services, z } from '@tserf/agent/plugin';
import type { Usage } from './protocol.js';

const percentError = 'must be a percentage, such as 90%';

const percentage = z
  .string({ error: percentError })
  .regex(/^(\d\d?(\.\d+)?|100) ?%$/, percentError)
  .refine((text) => Number.parseFloat(text) !== 0, percentError);

export const thresholdsSchema = z.strictObject({
  disk: z
    .union([percentage, z.record(z.string().min(1), percentage)], {
      error: 'must be a percentage, such as 90%, or one for each path: { /: 90%, /srv: 80% }',
    })
    .optional()
    .describe(
      'The disk usage that raises a warning: a percentage such as `90%` for the file system of the `disk` option, or one per path, such as `{ /: 90%, /srv: 80% }`. A disk that cannot be read also raises a warning.',
    ),
  memory: percentage
    .optional()
    .describe(
      'The memory usage that raises a warning, such as `95%`. The page cache does not count as used.',
    ),
  every: duration('30s').describe('The interval between measurements.'),
});

/** A usage limit for a disk or for memory. */
export interface Threshold {
  /** The name of its warning. */
  readonly name: string;
  /** Its name in messages. */
  readonly label: string;
  readonly percent: number;
  measure(): Promise<Usage>;
}

export function thresholdsOf(
  { disk = {}, memory }: z.output<typeof thresholdsSchema>,
  diskPath: string,
): Threshold[] {
  const disks = Object.entries(typeof disk === 'string' ? { [diskPath]: disk } : disk);
  const thresholds: Threshold[] = [];
  for (const [path, percent] of disks) {
    const words = path === diskPath ? [] : (path.match(/[\w.]+/g) ?? ['root']);
    const name = ['disk', ...words].join('-').slice(0, 58);
    const isTaken = thresholds.some((other) => other.name === name);
    thresholds.push({
      name: isTaken ? `${name}-${thresholds.length + 1}` : name,
      label: `the disk containing ${path}`,
      percent: Number.parseFloat(percent),
      measure: () => diskUsage(path),
    });
  }
  if (memory !== undefined)
    thresholds.push({
      name: 'memory',
      label: 'memory',
      percent: Number.parseFloat(memory),
      measure: memoryUsage,
    });
  return thresholds;
}

/**
 * A warning clears only when usage is this many percentage points below the threshold, so that
 * usage hovering around the threshold causes only one alert.
 */
const hysteresis = 2;

/**
 * The number of consecutive bad measurements needed to raise a warning, so that short spikes are
 * ignored. As an exception, a bad first measurement raises the warning immediately.
 */
const measurementsToWarn = 3;

/** Raises a warning for each threshold that is reached. */
export class ThresholdMonitor {
  readonly #services: Pick<Services, 'warn'>;
  /** The number of consecutive bad measurements, by name. */
  readonly #badCounts = new Map<string, number>();

  constructor(services: Pick<Services, 'warn'>) {
    this.#services = services;
  }

  /**
   * Measures once, and clears the warnings of thresholds that no longer exist. Calls must not
   * overlap.
   */
  async update(thresholds: readonly Threshold[]): Promise<void> {
    const problems = await Promise.all(thresholds.map((threshold) => this.#problemOf(threshold)));
    for (const name of this.#badCounts.keys()) {
      if (thresholds.some((threshold) => threshold.name === name)) continue;
      this.#badCounts.delete(name);
      this.#services.warn(name, undefined);
    }
    for (const [index, { name }] of thresholds.entries()) {
      const problem = problems[index];
      const count =
        problem === undefined ? 0 : (this.#badCounts.get(name) ?? measurementsToWarn) + 1;
      this.#badCounts.set(name, count);
      this.#services.warn(name, count >= measurementsToWarn ? problem : undefined);
    }
  }

  async #problemOf({ name, label, percent, measure }: Threshold): Promise<string | undefined> {
    const isWarning = (this.#badCounts.get(name) ?? 0) >= measurementsToWarn;
    try {
      const { used, total } = await measure();
      const usedPercent = total === 0 ? 0 : (100 * used) / total;
      if (usedPercent < (isWarning ? percent - hysteresis : percent)) return undefined;
      return `${label} is ${Math.round(usedPercent)} % full; the threshold is ${percent} %`;
    } catch (error) {
      return `cannot measure ${label}: ${reasonOf(error)}`;
    }
  }
}
