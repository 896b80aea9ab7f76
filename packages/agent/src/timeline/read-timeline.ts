import { askMembers, type OutputOf, outputsOf } from '@tserf/client';
import { readJson } from '@tserf/core/internal';
import { z } from 'zod';
import type { Agent } from '../node/agent.js';
import { timelineQuery } from '../node/timeline-protocol.js';
import type { timelineRequest } from './protocol.js';
import type { Recorder } from './recorder.js';

const noteLimit = 5_000;

/** Each reply may have 500 kB. */
const concurrency = 64;

/** Events and queries are left to the dashboard, which guards their payloads. */
const nodeEntrySchema = z.looseObject({ at: z.number(), kind: z.literal('node') });

export async function readTimeline(
  agent: Pick<Agent, 'ask' | 'members'>,
  recorder: Recorder,
  sinceMs: number,
): Promise<OutputOf<typeof timelineRequest>> {
  const live = agent.members().flatMap(({ name, status }) => (status === 'alive' ? name : []));
  const ask = (nodes: readonly string[]) => agent.ask(timelineQuery, { sinceMs }, { nodes });
  const [lines, replies] = await Promise.all([
    recorder.lines(),
    askMembers(live, ask, { tries: 1, concurrency }),
  ]);
  const { outputs, unknown } = outputsOf(replies);
  const notes = [...outputs]
    .flatMap(([node, entries]) => entries.map((entry) => ({ node, entry })))
    .sort((one, other) => one.entry.atMs - other.entry.atMs);
  return {
    recorded: lines
      .flatMap((line) => readJson(nodeEntrySchema, line) ?? [])
      .filter(({ at }) => at >= sinceMs),
    notes: notes.slice(-noteLimit),
    silent: [...unknown.keys()],
    omitted: Math.max(0, notes.length - noteLimit),
  };
}
