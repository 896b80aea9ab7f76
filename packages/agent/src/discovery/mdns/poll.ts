import type { Socket } from 'node:dgram';
import { after, pause, type Timer, withSignal } from '@tserf/core/internal';
import type { FoundHost } from '../host-joiner.js';
import { queryFor, readFoundHosts } from './message.js';
import { type Family, LocalLinks, queryGroup } from './multicast.js';

/**
 * A poll waits up to `listenMs` for responses, but finishes `quietMs` after the most recent new
 * host (protocol/agent §9).
 */
const listenMs = 1_000;
const quietMs = 100;
/** Maximum number of hosts per poll. The next poll finds the rest. */
const foundLimit = 1_024;

export interface PollOptions {
  readonly families: readonly Family[];
  readonly interface: string | undefined;
  readonly serviceName: string;
  /**
   * Whether a host is not a member yet. Finding such a host shortens the poll so that it can be
   * joined sooner.
   */
  readonly isNew: (host: FoundHost) => boolean;
  /** Cancels the poll. */
  readonly signal: AbortSignal;
}

export interface PollResult {
  /** The hosts that were found, without duplicates. */
  readonly found: readonly FoundHost[];
  /** One error for each IP family that could not send a query. */
  readonly failures: readonly unknown[];
}

/**
 * Sends one query per IP family and collects the responses. A failure in one family does not affect
 * the other.
 */
export async function poll(options: PollOptions): Promise<PollResult> {
  const { serviceName, signal } = options;
  const links = new LocalLinks();
  const found = new Map<string, FoundHost>();
  const failures: unknown[] = [];
  const sockets: Socket[] = [];
  const enough = new AbortController();
  let quiet: Timer | undefined;
  const take = (host: FoundHost): void => {
    const key = `${host.host} ${host.port}`;
    if (found.has(key) || found.size >= foundLimit) return;
    found.set(key, host);
    if (!options.isNew(host)) return;
    quiet?.cancel();
    quiet = after(quietMs, () => enough.abort());
  };
  for (const family of options.families) {
    try {
      const socket = await queryGroup(family, options.interface, queryFor(serviceName), {
        message: (bytes, from) => {
          if (!links.include(from.address)) return;
          for (const host of readFoundHosts(bytes, serviceName)) take(host);
        },
        error: (error) => failures.push(error),
      });
      sockets.push(socket);
    } catch (error) {
      failures.push(error);
    }
  }
  if (sockets.length > 0)
    await withSignal([signal, enough.signal], Infinity, (either) => pause(listenMs, either));
  quiet?.cancel();
  for (const socket of sockets) socket.close();
  return { found: [...found.values()], failures };
}
