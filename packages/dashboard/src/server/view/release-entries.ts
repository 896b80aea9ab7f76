import { entryId } from '@tserf/agent/http';
import { type HistoryEntry, provisionalId } from '@tserf/rollout/protocol';
import type { Entry } from '../../api/schemas.js';

type StartedRollout = Omit<HistoryEntry, 'endedMs' | 'result' | 'nodes'>;

export function startEntry(rollout: StartedRollout, plugin: string): Entry {
  const { id, resource: name, version, action, by, beganMs: at, coordinator } = rollout;
  return {
    id: entryId(at, id),
    at,
    kind: 'release',
    type: 'started',
    name,
    title: rollout.title,
    version,
    action,
    record: id,
    by,
    nodes: [],
    facts: { Plugin: plugin, Coordinator: coordinator },
  };
}

export function endEntry(rollout: HistoryEntry, plugin: string): Entry {
  const { id, beganMs, endedMs: at, result: type, reason, nodes } = rollout;
  const start = startEntry(rollout, plugin);
  const took = `${Math.round((at - beganMs) / 1_000)} s`;
  const facts = { ...(reason && { Reason: reason }), Took: took, ...start.facts };
  return {
    ...start,
    id: entryId(at, `${id}-end`),
    at,
    type,
    corrects: provisionalId(id),
    nodes: nodes.names,
    nodeCount: nodes.count,
    facts,
  };
}
