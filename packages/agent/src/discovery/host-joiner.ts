import { canonicalIp, errorText, joinHostPort, networkInterfaces } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import type { Log } from '../system/log/log-record.js';

/**
 * Number of hosts to join concurrently. Most of the remaining hosts then become known through
 * gossip.
 */
const joinBatchSize = 3;

/** The address at which an agent can be joined. */
export interface FoundHost {
  readonly host: string;
  readonly port: number;
}

export interface HostJoinerParts {
  readonly join: (addresses: readonly string[], options: { replay: boolean }) => Promise<number>;
  /** The addresses of all alive members. */
  readonly alive: () => readonly FoundHost[];
  readonly log: Log;
  /** Prefix for log lines. */
  readonly component: string;
  readonly replay: boolean;
  /** Stops joining when aborted. */
  readonly signal: AbortSignal;
}

export function joinerParts(agent: Agent): Pick<HostJoinerParts, 'join' | 'alive' | 'log'> {
  return {
    join: (addresses, options) => agent.join(addresses, options),
    alive: () =>
      agent
        .members()
        .filter(({ status }) => status === 'alive')
        .map(({ address: host, port }) => ({ host, port })),
    log: agent.log,
  };
}

/** Joins discovered hosts that are not members yet. */
export class HostJoiner {
  readonly #parts: HostJoinerParts;
  readonly #backoff = new HostBackoff();

  constructor(parts: HostJoinerParts) {
    this.#parts = parts;
  }

  /** Whether the host is an alive member, which includes this node. */
  isKnown(host: FoundHost): boolean {
    return this.#parts.alive().some((member) => isSame(member, host));
  }

  /**
   * Joins the hosts from one search in small batches, because joining one batch often reveals the
   * remaining hosts as members.
   */
  async joinAll(found: readonly FoundHost[]): Promise<void> {
    const { signal, log, component } = this.#parts;
    // A node that is alone has nothing better to try, and its searches back off anyway.
    const isAlone = this.#parts.alive().length === 1;
    let waiting = found.filter((host) => this.#backoff.isDue(host) || isAlone);
    let joined = 0;
    while (!signal.aborted) {
      waiting = waiting.filter((host) => !this.isKnown(host));
      if (waiting.length === 0) break;
      joined += await this.#join(waiting.splice(0, joinBatchSize));
    }
    if (joined > 0) log('INFO', `${component}: Joined ${joined} hosts`);
  }

  async #join(hosts: readonly FoundHost[]): Promise<number> {
    const { join, replay, signal, log, component } = this.#parts;
    try {
      const joined = await join(
        hosts.map(({ host, port }) => joinHostPort(host, port)),
        { replay },
      );
      // If a host responded but no member has its address, it advertises a different address (for
      // example, behind NAT). Back off from such hosts as well.
      for (const host of hosts) this.#backoff[this.isKnown(host) ? 'joined' : 'failed'](host);
      return joined;
    } catch (error) {
      if (signal.aborted) return 0;
      for (const host of hosts) this.#backoff.failed(host);
      log('ERR', `${component}: Failed to join: ${errorText(error)}`);
      return 0;
    }
  }
}

export function isSame(a: FoundHost, b: FoundHost): boolean {
  return a.host === b.host && a.port === b.port;
}

/** Whether the agent itself listens at this address. */
export function isItself(
  { host, port }: FoundHost,
  { local, bindAddress }: Pick<Agent, 'local' | 'bindAddress'>,
): boolean {
  if (host === local.address && port === local.port) return true;
  if (port !== bindAddress.port) return false;
  if (!['0.0.0.0', '::'].includes(bindAddress.host)) return host === bindAddress.host;
  return Object.values(networkInterfaces())
    .flat()
    .some((own) => own !== undefined && canonicalIp(own.address) === host);
}

/** Maximum backoff for an unresponsive host, which is retried after 1, 2, 4, … polls. */
const maxBackoffPolls = 32;
/** Maximum number of tracked hosts. Beyond it, the least recently failed host is evicted. */
const hostLimit = 1_024;

/** Tracks exponential backoff for discovered hosts that could not be joined. */
export class HostBackoff {
  readonly #hosts = new Map<string, { failures: number; waitPolls: number }>();

  /** Whether to try the host now. Call it once for each poll that found the host. */
  isDue(host: FoundHost): boolean {
    const backoff = this.#hosts.get(keyOf(host));
    if (backoff === undefined) return true;
    backoff.waitPolls -= 1;
    return backoff.waitPolls <= 0;
  }

  failed(host: FoundHost): void {
    const key = keyOf(host);
    const failures = (this.#hosts.get(key)?.failures ?? 0) + 1;
    const waitPolls = Math.min(2 ** (failures - 1), maxBackoffPolls);
    this.#hosts.delete(key);
    this.#hosts.set(key, { failures, waitPolls });
    const [oldest] = this.#hosts.keys();
    if (this.#hosts.size > hostLimit && oldest !== undefined) this.#hosts.delete(oldest);
  }

  joined(host: FoundHost): void {
    this.#hosts.delete(keyOf(host));
  }
}

function keyOf({ host, port }: FoundHost): string {
  return joinHostPort(host, port);
}
