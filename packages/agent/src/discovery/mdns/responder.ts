import type { RemoteInfo, Socket } from 'node:dgram';
import { errorCode, errorText, withRemedy } from '@tserf/core/internal';
import { readQuery, replyTo } from './message.js';
import { families, LocalLinks, listenToGroup } from './multicast.js';
import { answersTo, DiscoveryError, type Service } from './service.js';

/**
 * Rate limit for replies. Even a large cluster sends fewer queries than this at startup, so a
 * higher rate may be a reflection attack.
 */
const repliesPerSecond = 200;

export interface ResponderOptions {
  readonly service: Service;
  /** If undefined, the system picks the interface. */
  readonly interface: string | undefined;
  /** Called for non-fatal errors. */
  readonly onError: (what: string, error: Error) => void;
}

/**
 * Responds to mDNS queries for this agent's cluster (protocol/agent §9) on every available IP
 * family.
 *
 * @throws {DiscoveryError} If no IP family is available.
 */
export async function startResponder(options: ResponderOptions): Promise<{ stop(): void }> {
  const { service, onError } = options;
  const links = new LocalLinks();
  const sockets: Socket[] = [];
  let secondStartMs = 0;
  let replies = 0;

  const mayReply = (): boolean => {
    const nowMs = performance.now();
    if (nowMs - secondStartMs >= 1_000) {
      secondStartMs = nowMs;
      replies = 0;
    }
    replies += 1;
    return replies <= repliesPerSecond;
  };
  const answer = (socket: Socket, bytes: Buffer, from: RemoteInfo): void => {
    const query = readQuery(bytes);
    const answers = query?.questions.flatMap((question) => answersTo(question, service)) ?? [];
    if (query === undefined || answers.length === 0) return;
    if (!links.include(from.address) || !mayReply()) return;
    socket.send(replyTo(query, answers), from.port, from.address, (error) => {
      if (error !== null) onError('answer', error);
    });
  };

  const failures: unknown[] = [];
  for (const family of families) {
    try {
      const socket: Socket = await listenToGroup(family, options.interface, {
        message: (bytes, from) => answer(socket, bytes, from),
        error: (error) => onError('listen', error),
      });
      sockets.push(socket);
    } catch (error) {
      failures.push(error);
    }
  }
  if (sockets.length === 0) {
    const reasons = failures.map(errorText).join('; ');
    const isTaken = failures.some((error) => errorCode(error) === 'EADDRINUSE');
    throw withRemedy(
      new DiscoveryError(reasons, { cause: failures[0] }),
      isTaken
        ? 'another process has exclusive use of UDP port 5353: stop that process, or remove -discover'
        : 'choose a network interface that supports multicast with -mdns-iface, or remove -discover',
    );
  }
  return {
    /** Idempotent. */
    stop() {
      for (const socket of sockets.splice(0)) socket.close();
    },
  };
}
