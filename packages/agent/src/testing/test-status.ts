import type { SerfMember } from '@tserf/core';
import { clusterStatus } from '../status/cluster-status.js';
import type { StatusFacts } from '../status/facts.js';
import type { ClusterStatus } from '../status/protocol.js';

/** Implements `context.status` for simulated members. */
export function testStatus(
  members: () => readonly SerfMember[],
  facts: () => Partial<StatusFacts> = () => ({}),
): () => Promise<ClusterStatus> {
  let previous: ClusterStatus | undefined;
  return async () => {
    previous = clusterStatus({
      nowMs: Date.now(),
      graceMs: 300_000,
      members: members(),
      inventory: [],
      records: [],
      previous,
      ...facts(),
    });
    return previous;
  };
}
