import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import { fitting } from '../protocol/message-size.js';
import { type HistoryEntry, historyEntrySchema } from '../protocol/messages.js';

const fileName = 'history';

const entriesLimit = 500;

/** The rollouts in which this node took part, as coordinator or target. */
export class HistoryStore {
  readonly #host: RolloutHost;
  /** The latest comes last. */
  #entries: readonly HistoryEntry[];

  constructor(host: RolloutHost) {
    this.#host = host;
    this.#entries = readJson(z.array(historyEntrySchema), host.saved.get(fileName) ?? '[]') ?? [];
  }

  since(ms: number): readonly HistoryEntry[] {
    return this.#entries.filter(({ endedMs }) => endedMs >= ms);
  }

  async add(entry: HistoryEntry): Promise<void> {
    if (this.#entries.some(({ id }) => id === entry.id)) return;
    this.#entries = fitting([...this.#entries, entry].slice(-entriesLimit).reverse()).reverse();
    await tryToWrite(this.#host, fileName, JSON.stringify(this.#entries));
  }
}
