import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import type { Entry, History } from '../../api/schemas.js';
import { errorText, request } from './request.js';
import { connection } from './state.js';

/** The limit applies per kind, so that frequent queries don't displace node failures. */
export const entriesPerKind = 1_000;

/** The loaded history plus all entries received since, newest first. */
export const entries = signal<readonly Entry[]>([]);

export function addEntries(added: readonly Entry[]): void {
  const byId = new Map([...added, ...entries.value].map((entry) => [entry.id, entry]));
  const corrected = new Set([...byId.values()].map(({ corrects }) => corrects));
  const counts = { node: 0, release: 0, event: 0, query: 0, plugin: 0 };
  entries.value = [...byId.values()]
    .filter(({ record }) => record === undefined || !corrected.has(record))
    .sort((a, b) => b.at - a.at)
    .filter(({ kind }) => ++counts[kind] <= entriesPerKind);
}

/**
 * Loads parts of the history into `entries`, and reloads them after each reconnect. Returns a
 * loading or error message, or `undefined` once they have arrived.
 */
export function useHistory(...parts: readonly Record<string, string>[]): string | undefined {
  const [missing, setMissing] = useState<string | undefined>('Loading the history…');
  const paths = parts.map((part) => `history?${new URLSearchParams(part)}`);
  const isLive = connection.value === 'live';
  useEffect(() => {
    if (!isLive && missing === undefined) return;
    Promise.all(paths.map((path) => request<History>(path))).then(
      (pages) => {
        addEntries(pages.flatMap((page) => page.entries));
        setMissing(undefined);
      },
      (error) => setMissing(`Cannot load the history: ${errorText(error)}.`),
    );
  }, [paths.join(), isLive]);
  return missing;
}
