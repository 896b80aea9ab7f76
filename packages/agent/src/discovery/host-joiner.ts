import { canonicalIp, errorText, joinHostPort, networkInterfaces } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import type { Log } from '../system/log/log-record.js';

/** How many nodes are joined at once. Most of the others are members after that. */
const joinedAtOnce = 3;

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
  /** Stands in front of its log lines. */
  readonly component: string;
  readonly replay: boolean;
  /** Ends the work. */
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

/** Joins hosts that a search has found, unless they are members. */
export class HostJoiner {
  readonly #parts: HostJoinerParts;
  readonly #troubled = new TroubledHosts();

  constructor(parts: HostJoinerParts) {
    this.#parts = parts;
  }

  /** Also true for this node itself, which is alive. */
  isKnown(host: FoundHost): boolean {
    return this.#parts.alive().some((member) => isSame(member, host));
  }

  /** Takes all hosts of one search. Joins a few at a time, because the others often become members meanwhile. */
  async joinAll(found: readonly FoundHost[]): Promise<void> {
    const { signal, log, component } = this.#parts;
    let waiting = found.filter((host) => this.#troubled.isDue(host));
    let joined = 0;
    while (!signal.aborted) {
      waiting = waiting.filter((host) => !this.isKnown(host));
      if (waiting.length === 0) break;
      const next = waiting.slice(0, joinedAtOnce);
      waiting = waiting.slice(joinedAtOnce);
      joined += await this.#join(next);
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
      // One that answers and is no member under this address has another one for the members, for example behind NAT.
      for (const host of hosts) this.#troubled[this.isKnown(host) ? 'joined' : 'failed'](host);
      return joined;
    } catch (error) {
      if (signal.aborted) return 0;
      for (const host of hosts) this.#troubled.failed(host);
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

/** A host that does not answer is tried again after 1, 2, 4, … polls, up to this many. */
const longestWaitPolls = 32;
/** How many hosts are remembered. Above it, the one that failed longest ago is forgotten. */
const hostLimit = 1_024;

/** Hosts that were found but could not be joined. Each is tried again, at growing intervals. */
export class TroubledHosts {
  readonly #hosts = new Map<string, { failures: number; waitPolls: number }>();

  /** Whether to try the host now. Call it once for each poll that found the host. */
  isDue(host: FoundHost): boolean {
    const trouble = this.#hosts.get(keyOf(host));
    if (trouble === undefined) return true;
    trouble.waitPolls -= 1;
    return trouble.waitPolls <= 0;
  }

  failed(host: FoundHost): void {
    const key = keyOf(host);
    const failures = (this.#hosts.get(key)?.failures ?? 0) + 1;
    const waitPolls = Math.min(2 ** (failures - 1), longestWaitPolls);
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
