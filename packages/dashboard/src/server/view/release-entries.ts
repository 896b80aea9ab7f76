import type { Entry } from '../../api/schemas.js';
import { entryId } from '../timeline/timeline-file.js';
import type { EndedRollout } from './questions.js';

type Begun = Omit<EndedRollout, 'endedMs' | 'result' | 'nodes'>;

export function startEntry(rollout: Begun): Entry {
  const { id, resource: name, version, action, by, beganMs: at, coordinator } = rollout;
  return {
    id: entryId(at, id),
    at,
    kind: 'release',
    type: 'started',
    name,
    version,
    action,
    by,
    nodes: [],
    facts: { Coordinator: coordinator },
  };
}

export function endEntry(rollout: EndedRollout): Entry {
  const { id, beganMs, endedMs: at, result: type, reason, nodes } = rollout;
  const start = startEntry(rollout);
  const took = `${Math.round((at - beganMs) / 1_000)} s`;
  const facts = { ...(reason && { Reason: reason }), Took: took, ...start.facts };
  return { ...start, id: entryId(at, `${id}-end`), at, type, nodes, facts };
}
