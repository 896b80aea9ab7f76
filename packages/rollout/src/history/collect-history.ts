import { askAll, type RolloutHost } from '../host/host.js';
import { type HistoryEntry, withoutCorrected } from '../protocol/history.js';
import { type NodeSample, sampleOf } from '../protocol/limits.js';
import { type AskForHistory, distinctLogs, fetchEntries } from './fetch-entries.js';

/** Maximum number of entries returned to a client. */
const resultLimit = 3_000;

/**
 * Merges the histories of all live members, oldest first. Each member first sends only a digest of
 * its history, and entries are then fetched as needed.
 */
export async function collectHistory(
  host: RolloutHost,
  sinceMs: number,
): Promise<{
  readonly entries: HistoryEntry[];
  readonly omitted: number;
  readonly silent: NodeSample;
  readonly mismatch: string | undefined;
}> {
  const { replies, unknown, mismatch } = await askAll(
    host,
    'historyDigests',
    { sinceMs },
    { tries: 2 },
  );
  const ask: AskForHistory = async (...request) => (await host.ask(...request)).reply;
  const { entries, failed } = await fetchEntries(ask, distinctLogs([...replies]), { sinceMs });
  const silent = new Set([...unknown, ...failed.flatMap(({ members }) => members)]);
  const sorted = withoutCorrected(entries).sort((one, other) => one.endedMs - other.endedMs);
  return {
    entries: sorted.slice(-resultLimit),
    omitted: Math.max(0, sorted.length - resultLimit),
    silent: sampleOf([...silent].sort()),
    mismatch,
  };
}
