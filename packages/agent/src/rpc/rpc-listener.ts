import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, isIP, type Socket } from 'node:net';
import {
  AddressError,
  errorCode,
  joinHostPort,
  parsePort,
  splitHostPort,
  systemErrorText,
  withRemedy,
} from '@tserf/core/internal';

/** Connections are limited because each one uses a file descriptor. Serf has no limit. */
const defaultMaxConnections = 1_024;

/**
 * The RPC port. Scripts often call an agent right after starting it, so the port opens before the
 * rest of the agent is loaded, and this module imports very little. Clients that connect before
 * `serve` is called are kept waiting.
 */
export class RpcListener {
  /**
   * The configured `host:port`. An empty host means all addresses, and port 0 means any free port.
   */
  readonly configured: string;
  /**
   * Resolves when clients can connect. Rejects when the address cannot be used, with Go's message:
   * `listen tcp 127.0.0.1:7373: bind: address already in use`.
   */
  readonly ready: Promise<void>;
  readonly server = createServer({
    // A client may half-close the connection after its last request and must still get the
    // response.
    allowHalfOpen: true,
    pauseOnConnect: true,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: 15_000,
  });
  readonly #waiting: Socket[] = [];
  #accept = (socket: Socket): void => void this.#waiting.push(socket);
  #closing: Promise<void> | undefined;

  constructor(configured: string, maxConnections = defaultMaxConnections) {
    this.configured = configured;
    this.server.maxConnections = maxConnections;
    this.server.on('connection', (socket) => this.#accept(socket));
    this.ready = this.#listen();
    // Avoid an unhandled rejection if the listener is closed before anything awaits `ready`.
    this.ready.catch(() => undefined);
  }

  /** The bound address, with the actual port. */
  get address(): { readonly host: string; readonly port: number } {
    const address = this.server.address();
    if (address === null || typeof address === 'string') throw new Error('the RPC port is closed');
    return { host: address.address, port: address.port };
  }

  /**
   * Passes all clients to `accept`, including those that connected before. Their sockets are
   * paused.
   */
  serve(accept: (socket: Socket) => void): void {
    this.#accept = accept;
    for (const socket of this.#waiting.splice(0)) accept(socket);
  }

  /**
   * Closes the port and disconnects waiting clients. Resolves once all clients are gone.
   * Idempotent.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.ready.catch(() => undefined);
    this.serve((socket) => socket.destroy());
    await new Promise<void>((resolve) => this.server.close(() => resolve()));
  }

  async #listen(): Promise<void> {
    let where = '';
    try {
      const { host, port: portText } = splitHostPort(this.configured, 7_373);
      const port = parsePort(portText);
      where = joinHostPort(host, port);
      // Without a host, Node listens on all addresses of both IP families, as Go does.
      const at = host === '' ? {} : { host: await addressOf(host) };
      where = joinHostPort(at.host ?? '', port);
      await once(this.server.listen({ ...at, port }), 'listening');
    } catch (cause) {
      const remedy = remedies.get(errorCode(cause) ?? '');
      throw withRemedy(new Error(failureText(cause, where), { cause }), remedy);
    }
  }
}

const remedies: ReadonlyMap<string, string> = new Map([
  ['EADDRNOTAVAIL', 'this host has no such address: check -rpc-addr'],
  ['ENOTFOUND', 'specify an IP address with -rpc-addr=IP:PORT'],
]);

/** Skips the asynchronous lookup for IP addresses. */
async function addressOf(host: string): Promise<string> {
  return isIP(host) ? host : (await lookup(host, { order: 'ipv4first' })).address;
}

function failureText(cause: unknown, where: string): string {
  if (!(cause instanceof Error)) return String(cause);
  if (cause instanceof AddressError) return `listen tcp: ${cause.message}`;
  return 'syscall' in cause && cause.syscall === 'getaddrinfo'
    ? `listen tcp: lookup ${splitHostPort(where).host}: no such host`
    : `listen tcp ${where}: bind: ${systemErrorText(cause)}`;
}
