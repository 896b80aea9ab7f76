import {
  type AskForHistory,
  type DistinctLog,
  distinctLogs,
  fetchEntries,
  type HistoryEntry,
  type RolloutProtocol,
  type View,
  withoutCorrected,
} from '@tserf/rollout/protocol';
import { askNode, type QueryHost } from './survey.js';

/** Reports from members are untrusted, so they are bounded. */
const limits = { entries: 2_000, characters: 4_000_000, logsPerFetch: 16 };

/**
 * How long to wait before retrying a log that no member delivered, so that the retries can't starve
 * other logs.
 */
const retryMs = 15_000;

/**
 * The finished rollouts and reconciliations of one kind in the whole cluster. Each entry is fetched
 * once.
 */
export class ReleaseHistory {
  /** Oldest first. */
  entries: readonly HistoryEntry[] = [];
  readonly #ask: AskForHistory;
  /** The next fetch time, on the monotonic clock, for each log that a member still reports. */
  readonly #dueMs = new Map<string, number>();
  /** Entries older than this have been evicted and aren't fetched again. */
  #sinceMs = 0;
  #isFetching = false;

  constructor(host: QueryHost, { queries }: RolloutProtocol) {
    this.#ask = (member, name, input) => {
      // The compiler can't correlate the types of the name, the input and the reply.
      return askNode(host, queries[name], input as never, member) as Promise<never>;
    };
  }

  /**
   * Fetches new entries from a batch of changed logs. Does nothing while an earlier call is
   * running.
   */
  async fetch(reports: readonly [node: string, view: View][]): Promise<void> {
    if (this.#isFetching) return;
    const logs = this.#dueLogs(reports);
    if (logs.length === 0) return;
    this.#isFetching = true;
    const known = this.entries.map(({ id }) => id);
    const fetched = await fetchEntries(this.#ask, logs, { sinceMs: this.#sinceMs, known });
    this.#isFetching = false;
    for (const log of logs) this.#dueMs.set(keyOf(log), Number.POSITIVE_INFINITY);
    for (const log of fetched.failed) this.#dueMs.set(keyOf(log), performance.now() + retryMs);
    this.#add(fetched.entries);
  }

  #dueLogs(reports: readonly [node: string, view: View][]): DistinctLog[] {
    const logs = distinctLogs(reports.map(([node, { history }]) => [node, history]));
    const reported = new Set(logs.map(keyOf));
    for (const key of this.#dueMs.keys()) if (!reported.has(key)) this.#dueMs.delete(key);
    const dueMs = (log: DistinctLog) => this.#dueMs.get(keyOf(log)) ?? 0;
    return logs
      .filter((log) => dueMs(log) <= performance.now())
      .sort((a, b) => dueMs(a) - dueMs(b))
      .slice(0, limits.logsPerFetch);
  }

  /** Adds entries, keeping as many of the newest as the limits allow. */
  #add(added: readonly HistoryEntry[]): void {
    const all = withoutCorrected([...this.entries, ...added]).sort((a, b) => a.endedMs - b.endedMs);
    let characters = 0;
    const dropped = all.findLastIndex((entry, index) => {
      characters += JSON.stringify(entry).length;
      return characters > limits.characters || all.length - index > limits.entries;
    });
    this.entries = all.slice(dropped + 1);
    const newestDropped = all[dropped];
    if (newestDropped) this.#sinceMs = Math.min(Date.now(), newestDropped.endedMs + 1);
  }
}

const keyOf = ({ log, digest }: DistinctLog) => `${log} ${digest}`;
