import { once } from 'node:events';
import type { ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, connect, createServer } from 'node:net';
import { type Duplex, pipeline } from 'node:stream';
import type { SshAddress } from './address.js';
import { openRelay, type RelayOptions } from './open-relay.js';

/*
 * A browser opens many connections, and logging in for each could prompt the user every time. So
 * they are multiplexed over one relay as HTTP/2 CONNECT streams (RFC 9113 §8.5). Unlike `ssh -L`,
 * this works when port forwarding is disabled, and leaves no listener behind in a master
 * connection.
 */

interface HttpForwarding {
  /** The local port, on 127.0.0.1. */
  readonly port: number;
  /** Aborted when the relay disconnects. */
  readonly lost: AbortSignal;
  close(): Promise<void>;
}

/** Matches the agent's own limit. */
const connectionLimit = 100;

/**
 * Listens on a free local port, and forwards connections through SSH to the HTTP listener of the
 * agent at `address`.
 *
 * @throws {CommandError} If ssh is missing, the login fails, or the server has no tserf or no
 *   running agent.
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

/**
 * The server side of {@link forwardHttp}. Connects every stream to `listener`, regardless of the
 * requested authority. Resolves when `relay` closes.
 */
export async function serveHttpRelay(
  relay: Duplex,
  listener: { readonly host: string; readonly port: number },
): Promise<void> {
  const http2 = await import('node:http2');
  const server = http2.createServer({ settings: { maxConcurrentStreams: connectionLimit } });
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.respond();
    join(connect(listener), stream);
  });
  await new Promise((resolve) => {
    server.once('session', (session) => session.once('close', resolve));
    server.emit('connection', relay);
  });
}

function join(socket: Duplex, stream: Duplex): void {
  // An error destroys both streams, which is how the browser and the agent find out.
  pipeline(socket, stream, () => {});
  pipeline(stream, socket, () => {});
}
