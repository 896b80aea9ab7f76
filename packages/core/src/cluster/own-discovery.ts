import type { JoinState } from '../serf/join-state.js';

/** The key of an option of `Cluster.start` that only the agent sets, because it joins by itself. */
export const ownDiscovery = Symbol.for('tserf.ownDiscovery');

export interface OwnDiscovery {
  /**
   * Resolves when the agent's first attempt to join has ended, if it makes one. The node owns no
   * keys until then. It must not reject.
   */
  readonly firstAttempt: Promise<void> | undefined;
  /** Whether that attempt includes `serf.seeds`. */
  readonly triesSeeds: boolean;
  /** Whether the agent has further seeds, such as those of providers. */
  readonly discovers: boolean;
  changed(state: JoinState): void;
}

export interface OwnDiscoveryOption {
  readonly [ownDiscovery]?: OwnDiscovery;
}

/** What an operator should know about a node in this state, if anything. */
export function joinWarning(state: JoinState): string | undefined {
  const cause = 'every seed that answers has another gossip key or cluster label';
  const remedy = 'give all members the same key and label';
  if (state === 'refused')
    return `This node takes no share of the cluster's work for up to ten minutes, because ${cause} (${remedy})`;
  if (state === 'refusedForLong')
    return `This node acts as a cluster of its own, because ${cause} (${remedy})`;
  return undefined;
}
