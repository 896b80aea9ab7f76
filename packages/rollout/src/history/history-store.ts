import { listFormat, type StateFile } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { sha256Of } from '../manifest/manifest.js';
import {
  type HistoryEntry,
  type HistoryLog,
  historyEntrySchema,
  historyLogSchema,
  logOf,
} from '../protocol/history.js';
import type { MessageReply } from '../protocol/messages.js';

/** @public Exported for the test of recorded formats. */
export const historyFormat = listFormat({
  version: 1,
  kind: 'cache',
  entry: historyEntrySchema.transform(withoutPlaceholder),
});

const entriesLimit = 500;

/**
 * Stores the rollouts that this node took part in, as coordinator or target, and its own
 * reconciliations.
 */
export class HistoryStore {
  readonly #file: StateFile<readonly HistoryEntry[]>;

  static async open(host: RolloutHost): Promise<HistoryStore> {
    return new HistoryStore(await host.stateFile('history.json', historyFormat));
  }

  private constructor(file: StateFile<readonly HistoryEntry[]>) {
    this.#file = file;
  }

  withIds(ids: readonly string[]): HistoryEntry[] {
    const wanted = new Set(ids);
    return this.#entries.filter(({ id }) => wanted.has(id));
  }

  idsOf(log: HistoryLog, sinceMs: number): string[] {
    const entries = this.#entries.filter((each) => logOf(each) === log && each.endedMs >= sinceMs);
    return entries.map(({ id }) => id).sort();
  }

  digests(sinceMs: number): MessageReply<'historyDigests'> {
    const digests = historyLogSchema.options.flatMap((log) => {
      const ids = this.idsOf(log, sinceMs);
      return ids.length === 0 ? [] : [[log, sha256Of(ids.join(' ')).slice(0, 32)] as const];
    });
    return Object.fromEntries(digests);
  }

  /** Adds an entry. A known one is replaced only if its success has turned out to be incomplete. */
  async add(entry: HistoryEntry): Promise<void> {
    const known = this.#entries.find(({ id }) => id === entry.id);
    if (known && !(known.result === 'succeeded' && entry.result === 'incomplete')) return;
    const others = this.#entries.filter((each) => each !== known);
    await this.#file.save([...others, entry].slice(-entriesLimit));
  }

  /** The history, oldest first. */
  get #entries(): readonly HistoryEntry[] {
    return this.#file.value;
  }
}

/** Earlier entries have a made-up version, such as `current`, for the actions that have none. */
function withoutPlaceholder({ version, ...entry }: HistoryEntry): HistoryEntry {
  const hasNone = ['restart', 'start', 'stop', 'forget', 'remove', 'purge'].includes(entry.action);
  return hasNone ? entry : { ...entry, version };
}
