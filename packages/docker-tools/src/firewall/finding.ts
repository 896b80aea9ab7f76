import type { Finding } from '@tserf/core/internal';

/** A problem that weakens container isolation or prevents a cluster from working. */
export interface FirewallFinding extends Finding {
  /** A stable identifier for the type of finding. */
  readonly id: FindingId;
}

export type FindingId =
  /** The rules cannot be read, so nothing is known about the isolation of networks. */
  | 'unknown-rules'
  | 'missing-rules'
  /** Additional rules apply that couldn't be read. */
  | 'other-rules'
  | 'forwards-all'
  | 'networks-connected'
  | 'icc-on'
  | 'icc-off'
  | 'bridge-not-filtered'
  | 'docker-user-accepts-all'
  | 'no-masquerade'
  | 'default-network'
  | 'host-network'
  | 'privileged'
  | 'open-port'
  | 'open-rpc'
  | 'open-engine';
