import { connect, isIPv6, type Socket } from 'node:net';
import { abortable, after, Resolver, type Timer } from '@tserf/core/internal';
import { HttpError, toHttpError } from './http-error.js';
import { type Endpoint, isLocalhostName } from './urls.js';

/** Returns why an IP address must not be contacted, or undefined if it is allowed. */
export type AddressRefusal = (address: string) => string | undefined;

export interface TcpOptions {
  /** Aborts the connection attempt. It has no effect once the socket has been returned. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Applied to every address that the name resolves to. Only those checked addresses are used to
   * connect.
   */
  readonly refusal?: AddressRefusal | undefined;
}

/** Delay before trying the next address (RFC 8305 §5). */
const attemptDelayMs = 200;

/** Keeps NAT entries alive while a slow server prepares its response, and detects a dead peer. */
const keepAliveMs = 60_000;

/**
 * The deadline is long enough for the system resolver to fail over to its second and third name
 * servers.
 */
const resolver = new Resolver(undefined, { deadlineMs: 30_000 });

/**
 * Connects to the first of a host's addresses that accepts the connection.
 *
 * @throws {HttpError} With the code `CONNECTION`.
 */
export async function connectTcp(
  { host, port }: Endpoint,
  { signal, refusal }: TcpOptions = {},
): Promise<Socket> {
  try {
    const addresses = await addressesOf(host, signal);
    const reason = addresses.map((address) => refusal?.(address)).find(Boolean);
    if (reason !== undefined) throw new HttpError('CONNECTION', reason);
    return await raceConnections(alternateFamilies(addresses), port, signal);
  } catch (error) {
    signal?.throwIfAborted();
    throw toHttpError(error);
  }
}

async function addressesOf(host: string, signal?: AbortSignal): Promise<readonly string[]> {
  if (isLocalhostName(host)) return ['127.0.0.1', '::1'];
  return abortable(signal, () => resolver.addressesOf(host));
}

/**
 * Interleaves IPv6 and IPv4 addresses, keeping the resolver's order within each family, so that a
 * broken family delays the other by only one attempt (RFC 8305 §4).
 */
function alternateFamilies(addresses: readonly string[]): string[] {
  const prefersIPv6 = isIPv6(addresses[0] ?? '');
  const preferred = addresses.filter((address) => isIPv6(address) === prefersIPv6);
  const others = addresses.filter((address) => isIPv6(address) !== prefersIPv6);
  return [
    ...preferred.flatMap((address, index) => [address, ...others.slice(index, index + 1)]),
    ...others.slice(preferred.length),
  ];
}

/**
 * Implements Happy Eyeballs, in which earlier attempts keep running while later ones start.
 * Node.js's `autoSelectFamily` cancels them instead, so it fails when the only working address
 * takes more than 250 ms to connect.
 */
function raceConnections(addresses: string[], port: number, signal?: AbortSignal): Promise<Socket> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const attempts = new Set<Socket>();
    const errors: NodeJS.ErrnoException[] = [];
    let timer: Timer | undefined;

    function stop(): void {
      timer?.cancel();
      signal?.removeEventListener('abort', abort);
      for (const attempt of attempts) attempt.destroy();
    }
    function abort(): void {
      stop();
      reject(signal?.reason);
    }
    function startNext(): void {
      timer?.cancel();
      const host = addresses.shift();
      if (host === undefined) {
        if (attempts.size > 0) return;
        stop();
        // Prefer "connection refused", which comes from the host itself and is more informative
        // than an error about an unroutable IP family.
        reject(errors.find(({ code }) => code === 'ECONNREFUSED') ?? errors[0]);
        return;
      }
      const socket = connect({
        host,
        port,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: keepAliveMs,
      });
      attempts.add(socket);
      // Keep this listener attached so that errors are never unhandled while the socket changes
      // owners.
      socket.on('error', (error) => {
        if (!attempts.delete(socket)) return;
        errors.push(error);
        startNext();
      });
      socket.once('connect', () => {
        attempts.delete(socket);
        stop();
        resolve(socket);
      });
      if (addresses.length > 0) timer = after(attemptDelayMs, startNext);
    }

    signal?.addEventListener('abort', abort);
    startNext();
  });
}
