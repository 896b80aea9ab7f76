import { z } from 'zod';
import { listFormat } from '../../state/format.js';
import type { StateFile } from '../../state/state-file.js';
import type { SchedulerOptions } from './scheduler.js';

const time = z.int().nonnegative().max(8.64e15);

const recordSchema = z.object({
  /** The handler and its schedule. */
  key: z.string(),
  finishedMs: time,
  /** The latest run that this node has started, and whether it made up for an interrupted one. */
  started: z.object({ scheduledAt: time, isRepeat: z.boolean() }).optional(),
});

type ScheduleRecord = Readonly<z.output<typeof recordSchema>>;

export const handlerSchedulesFormat = listFormat({
  version: 1,
  kind: 'cache',
  entry: recordSchema,
});

/**
 * Keeps the progress of the schedules in `handlers:` across restarts. Times that pass while the
 * agent is off are not made up for, unless another candidate knows of them.
 */
export class SavedSchedules {
  readonly #file: StateFile<readonly ScheduleRecord[]>;
  readonly #beforeStart: readonly ScheduleRecord[];
  readonly #records = new Map<string, ScheduleRecord>();

  constructor(file: StateFile<readonly ScheduleRecord[]>) {
    this.#file = file;
    this.#beforeStart = file.value;
  }

  /** Returns the options with which a scheduler continues, and saves its progress. */
  optionsFor(key: string): SchedulerOptions {
    const isFirst = !this.#records.has(key);
    const record = this.#records.get(key) ??
      this.#beforeStart.find((each) => each.key === key) ?? { key, finishedMs: 0 };
    const { finishedMs, started } = record;
    this.#records.set(key, record);
    const isInterrupted = isFirst && started !== undefined && started.scheduledAt > finishedMs;
    return {
      saved: { sinceMs: Date.now(), finishedMs },
      ...(isInterrupted && { interrupted: started }),
      save: ({ finishedMs }) => {
        if (finishedMs !== this.#records.get(key)?.finishedMs)
          void this.#update(key, { finishedMs });
      },
      starting: (scheduledAt) => {
        const isRepeat = scheduledAt === this.#records.get(key)?.started?.scheduledAt;
        return this.#update(key, { started: { scheduledAt, isRepeat } });
      },
    };
  }

  /** Schedules keep running on a full disk. */
  async #update(key: string, changes: Partial<ScheduleRecord>): Promise<void> {
    this.#records.set(key, { key, finishedMs: 0, ...this.#records.get(key), ...changes });
    await this.#file.save([...this.#records.values()]);
  }
}
