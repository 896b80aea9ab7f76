import type { Agent } from '../node/agent.js';
import type { NodeRecord } from '../node/node-record.js';
import { clusterStatus } from './cluster-status.js';
import type { ClusterStatus } from './protocol.js';
import type { StatusConfig } from './settings.js';

/** What the status needs from the other parts of an agent. */
export interface StatusSources {
  /** The maintenance windows and retirements that are in effect. */
  records(): readonly NodeRecord[];
}

/** How long an agent that has met no other member may still be joining. */
const settleMs = 15_000;

/** Gathers the facts for `clusterStatus` on a running agent. */
export class NodeStatus {
  readonly #agent: Agent<StatusConfig>;
  readonly #sources: StatusSources;
  readonly #startedMs = performance.now();
  #previous: ClusterStatus | undefined;

  constructor(agent: Agent<StatusConfig>, sources: StatusSources) {
    this.#agent = agent;
    this.#sources = sources;
  }

  async read(): Promise<ClusterStatus> {
    const members = this.#agent.members();
    this.#previous = clusterStatus({
      nowMs: Date.now(),
      graceMs: this.#agent.config.shutdownGraceMs,
      members,
      inventory: [],
      records: this.#sources.records(),
      isSettled: members.length > 1 || performance.now() - this.#startedMs > settleMs,
      previous: this.#previous,
    });
    return this.#previous;
  }
}
