import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { type Duplex, pipeline } from 'node:stream';
import type { SshAddress } from './address.js';
import { openRelay, type RelayOptions } from './open-relay.js';

/*
 * A browser opens many connections, and a login for each could prompt each time. So they share one relay, as CONNECT streams of HTTP/2
 * (RFC 9113 §8.5). Unlike `ssh -L`, this works where port forwarding is forbidden, and leaves no listener in a master connection.
 */

interface HttpForwarding {
  /** On 127.0.0.1. */
  readonly port: number;
  /** Aborted when the relay is gone. */
  readonly lost: AbortSignal;
  close(): Promise<void>;
}

/** As many as the agent accepts. */
const connectionLimit = 100;

/**
 * Listens on a free port of this machine, and forwards its connections to the HTTP listener of the agent at `address`.
 *
 * @throws {CommandError} Like `openRelay`.
 */
export async function forwardHttp(
  address: SshAddress,
  options: RelayOptions,
): Promise<HttpForwarding> {
  const http2 = await import('node:http2');
  const relay = await openRelay(address, 'http', options);
  const relayClosed = new Promise((resolve) => relay.once('close', resolve));
  const lost = new AbortController();
  const session = http2.connect('http://agent', { createConnection: () => relay });
  session.on('error', () => lost.abort()).on('close', () => lost.abort());
  const server = createServer((socket) => {
    if (session.closed || session.destroyed) socket.destroy();
    else join(socket, session.request({ ':method': 'CONNECT', ':authority': 'agent' }));
  });
  server.maxConnections = connectionLimit;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    lost: lost.signal,
    async close() {
      server.close();
      session.destroy();
      relay.destroy();
      await relayClosed;
    },
  };
}

/** The server's end of `forwardHttp`: connects every stream to `listener`, whatever it asks for. Resolves when `relay` is closed. */
export async function serveHttpRelay(
  relay: Duplex,
  listener: { readonly host: string; readonly port: number },
): Promise<void> {
  const http2 = await import('node:http2');
  const server = http2.createServer({ settings: { maxConcurrentStreams: connectionLimit } });
  server.on('stream', (stream) => {
    stream.respond();
    join(connect(listener), stream);
  });
  await new Promise((resolve) => {
    server.once('session', (session) => session.once('close', resolve));
    server.emit('connection', relay);
  });
}

function join(socket: Duplex, stream: Duplex): void {
  // A failure destroys both, which is how the browser and the agent learn of it.
  pipeline(socket, stream, () => {});
  pipeline(stream, socket, () => {});
}
