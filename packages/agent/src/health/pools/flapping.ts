import type { PoolServer } from './pool.js';

/** A server flaps after this many rejections, unless it was used for `steadyMs` between two of them. */
const rejectionsLimit = 3;
const steadyMs = 10_000;

interface History {
  readonly rejections: number;
  readonly isRejected: boolean;
  /** The last reading in which it was rejected. */
  readonly rejected: PoolServer;
  readonly rejectedMs: number;
}

/** Finds the servers that a balancer keeps rejecting, each time too briefly to be reported. It is pure. */
export class FlappingServers {
  #histories = new Map<string, History>();

  /** Returns a reading's servers, with those that flap as `rejected`. Absent servers are forgotten. */
  steady(servers: readonly PoolServer[], nowMs: number): PoolServer[] {
    const before = this.#histories;
    this.#histories = new Map();
    return servers.map((server) => {
      const history = historyAfter(before.get(server.node), server, nowMs);
      if (history === undefined) return server;
      this.#histories.set(server.node, history);
      return history.rejections >= rejectionsLimit ? history.rejected : server;
    });
  }
}

function historyAfter(
  before: History | undefined,
  server: PoolServer,
  nowMs: number,
): History | undefined {
  if (server.state === 'rejected') {
    const rejections = (before?.rejections ?? 0) + (before?.isRejected ? 0 : 1);
    return { rejections, isRejected: true, rejected: server, rejectedMs: nowMs };
  }
  if (before === undefined || nowMs - before.rejectedMs >= steadyMs) return undefined;
  return { ...before, isRejected: false };
}
