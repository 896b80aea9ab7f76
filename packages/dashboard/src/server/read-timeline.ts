/**
 * The timeline for a client of an agent, whether or not that serves a dashboard.
 *
 * @experimental
 * @module
 */

import { timelineRequest } from '@tserf/agent/experimental';
import type { Client } from '@tserf/client';
import { rolloutProtocol, rolloutTrait } from '@tserf/rollout/protocol';
import { type Entry, entrySchema } from '../api/schemas.js';
import { newestFirst } from './timeline/search.js';
import { entryOf } from './view/plugin-entries.js';
import { endEntry, startEntry } from './view/release-entries.js';

export type { Entry } from '../api/schemas.js';
export { entryText } from '../api/stories.js';

type Source = Pick<Client, 'call' | 'handlers'>;

/** Returns the entries since a time, oldest first, and one line for each reason that some may be missing. */
export async function readTimeline(
  client: Source,
  sinceMs: number,
): Promise<{ readonly entries: readonly Entry[]; readonly gaps: readonly string[] }> {
  const [{ recorded, isReadable, notes, silent, omitted }, rollouts] = await Promise.all([
    client.call(timelineRequest, { sinceMs }),
    readRollouts(client, sinceMs),
  ]);
  const understood = recorded.flatMap((entry) => entrySchema.safeParse(entry).data ?? []);
  const entries = [
    ...understood,
    ...notes.map(({ entry, node }) => entryOf(entry, node)),
    ...rollouts.flatMap(({ entries }) => entries),
  ];
  const unheard = new Set([...silent, ...rollouts.flatMap(({ silent }) => silent)]);
  const isTruncated = omitted > 0 || rollouts.some(({ omitted }) => omitted > 0);
  return {
    entries: newestFirst(entries.filter(({ at }) => at >= sinceMs)).reverse(),
    gaps: [
      ...(unheard.size > 0 ? [`no response from ${[...unheard].sort().join(', ')}`] : []),
      ...(isReadable ? [] : ['the agent cannot read its records (see "tserf status")']),
      ...(understood.length < recorded.length ? ['some need a newer version of tserf'] : []),
      ...(isTruncated ? ['the period has too many entries'] : []),
      ...rollouts.flatMap(({ gap }) => gap ?? []),
    ],
  };
}

interface Rollouts {
  readonly entries: readonly Entry[];
  readonly silent: readonly string[];
  readonly omitted: number;
  readonly gap?: string;
}

async function readRollouts(client: Source, sinceMs: number): Promise<Rollouts[]> {
  const kinds = (await client.handlers()).filter(({ traits }) => traits.includes(rolloutTrait));
  return Promise.all(
    kinds.map(async ({ name: handler, plugin = '', state }) => {
      if (state === 'inactive') {
        const gap = `only an agent that runs ${plugin} has its rollouts`;
        return { entries: [], silent: [], omitted: 0, gap };
      }
      const { history } = rolloutProtocol(plugin).requests;
      const { entries, silent, omitted } = await client.call(history, { sinceMs }, { handler });
      const both = entries.flatMap((entry) => [
        ...(entry.action === 'reconcile' ? [] : [startEntry(entry, plugin)]),
        endEntry(entry, plugin),
      ]);
      return { entries: both, silent: silent.names, omitted };
    }),
  );
}
