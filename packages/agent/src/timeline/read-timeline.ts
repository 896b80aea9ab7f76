import { askMembers, type OutputOf, outputsOf } from '@tserf/client';
import { readJson } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import { timelineQuery } from '../node/timeline-protocol.js';
import { nodeEntrySchema, type timelineRequest } from './protocol.js';
import type { Recording } from './recording.js';

const noteLimit = 5_000;

/** Each reply may have 500 kB. */
const concurrency = 64;

export async function readTimeline(
  agent: Pick<Agent, 'ask' | 'members'>,
  recording: Recording,
  sinceMs: number,
): Promise<OutputOf<typeof timelineRequest>> {
  const live = agent.members().flatMap(({ name, status }) => (status === 'alive' ? name : []));
  const failed = agent
    .members()
    .filter(({ status, hasNoAgent }) => status === 'failed' && !hasNoAgent);
  const ask = (nodes: readonly string[]) => agent.ask(timelineQuery, { sinceMs }, { nodes });
  const [lines, replies] = await Promise.all([
    recording.recorder.lines(),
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
    isReadable: recording.isReadable,
    silent: [...unknown.keys(), ...failed.map(({ name }) => name)],
    omitted: Math.max(0, notes.length - noteLimit),
  };
}
