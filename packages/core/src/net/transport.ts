import { createServer, type Server, type Socket } from 'node:net';
import { errorCode, systemErrorText } from '../common/error-text.js';
import { joinHostPort } from '../common/host-port.js';
import { withRemedy } from '../common/remedy.js';
import type { Endpoint } from '../wire/endpoint.js';
import { type UdpListener, UdpSocket } from './udp.js';

/**
 * The address cannot be bound. The message matches Serf's, and `code` is the system error code,
 * such as `EADDRINUSE`.
 */
export class BindError extends Error {
  override readonly name = 'BindError';
  readonly code: string;

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/**
 * Maximum number of bind attempts for port 0. The port assigned for TCP may already be in use for
 * UDP, in which case both binds are retried.
 */
const dynamicPortTries = 10;

/** The TCP listen backlog. */
const backlog = 511;

export interface TransportListener extends UdpListener {
  /**
   * Called for each accepted socket. The socket allows half-open connections, and the listener
   * takes ownership of it.
   */
  stream(socket: Socket): void;
}

/** A TCP listener and a UDP socket on the same address and port. */
export class Transport {
  readonly udp: UdpSocket;
  /** The port that was bound. */
  readonly port: number;
  readonly #server: Server;
  readonly #streams = new Set<Socket>();
  #listener: TransportListener | undefined;

  private constructor(udp: UdpSocket, server: Server) {
    this.udp = udp;
    this.#server = server;
    this.port = portOf(server);
    server.on('connection', (socket) => this.#accept(socket));
    server.on('error', (error) => this.#listener?.error(error));
  }

  /**
   * Binds a TCP and a UDP socket. As in Serf, an empty host or 0.0.0.0 means all IPv4 and IPv6
   * addresses. Port 0 picks a free port. On failure, it closes both sockets and rejects with a
   * BindError.
   */
  static async bind(bind: Endpoint): Promise<Transport> {
    const tries = bind.port === 0 ? dynamicPortTries : 1;
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await Transport.#bindOnce(bind);
      } catch (error) {
        if (attempt >= tries || errorCode(error) !== 'EADDRINUSE') throw error;
      }
    }
  }

  static async #bindOnce(bind: Endpoint): Promise<Transport> {
    const isWildcard = bind.host === '' || bind.host === '0.0.0.0';
    const host = isWildcard ? '::' : bind.host;
    try {
      return await Transport.#bindPair(host, bind);
    } catch (error) {
      if (!isWildcard || errorCode(error) === 'EADDRINUSE' || errorCode(error) === 'EACCES') {
        throw error;
      }
      return Transport.#bindPair('0.0.0.0', bind);
    }
  }

  static async #bindPair(host: string, requested: Endpoint): Promise<Transport> {
    const server = await listen(host, requested.port).catch((cause: unknown) => {
      throw bindError('TCP', requested, requested.port, cause);
    });
    const port = portOf(server);
    try {
      return new Transport(await UdpSocket.bind(host, port), server);
    } catch (cause) {
      await new Promise((resolve) => server.close(resolve));
      throw bindError('UDP', requested, port, cause);
    }
  }

  /** Starts delivering packets and streams. Streams that arrive before this call are refused. */
  listen(listener: TransportListener): void {
    this.#listener = listener;
    this.udp.listen(listener);
  }

  #accept(socket: Socket): void {
    if (this.#listener === undefined) {
      socket.destroy();
      return;
    }
    this.#streams.add(socket);
    socket.once('close', () => this.#streams.delete(socket));
    this.#listener.stream(socket);
  }

  /** Closes all sockets. Resolves when the port is free. */
  async close(): Promise<void> {
    for (const socket of this.#streams) socket.destroy();
    await Promise.all([
      this.udp.close(),
      new Promise<void>((resolve) => this.#server.close(() => resolve())),
    ]);
  }
}

function listen(host: string, port: number): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer({ allowHalfOpen: true });
    server.once('error', reject);
    server.listen({ host, port, backlog, exclusive: true }, () => {
      server.off('error', reject);
      resolve(server);
    });
  });
}

function portOf(server: Server): number {
  const address = server.address();
  if (address === null || typeof address === 'string')
    throw new Error('the TCP server has no port');
  return address.port;
}

function bindError(
  network: 'TCP' | 'UDP',
  requested: Endpoint,
  port: number,
  cause: unknown,
): BindError {
  const where = `listen ${network.toLowerCase()} ${joinHostPort(requested.host, port)}`;
  const code = errorCode(cause) ?? 'BIND';
  const error = new BindError(
    code,
    'could not set up network transport: failed to obtain an address: ' +
      `failed to start ${network} listener on "${requested.host}" port ${port}: ` +
      `${where}: bind: ${systemErrorText(cause)}`,
    { cause },
  );
  return withRemedy(error, bindRemedies.get(code));
}

/** `EADDRINUSE` has none, because only the caller can tell who has the port. */
const bindRemedies: ReadonlyMap<string, string> = new Map([
  ['EADDRNOTAVAIL', 'this host has no such address: check the bind address'],
  ['EACCES', 'ports below 1024 require elevated privileges: choose a higher port'],
]);
