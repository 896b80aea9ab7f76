import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, connect } from 'node:net';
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
 * Listens on a free local port, and forwards requests through SSH to the HTTP listener of the agent
 * at `address`. Every user of this machine can connect to the port, so the requests are marked as
 * forwarded, and the agent demands a token for them.
 *
 * @throws {CommandError} If ssh is missing, the login fails, or the server has no tserf or no
 *   running agent.
 */
export async function forwardHttp(
  address: SshAddress,
  options: RelayOptions,
): Promise<HttpForwarding> {
  const [http, http2] = await Promise.all([import('node:http'), import('node:http2')]);
  const relay = await openRelay(address, 'http', options);
  const relayClosed = new Promise((resolve) => relay.once('close', resolve));
  const lost = new AbortController();
  const session = http2.connect('http://agent', { createConnection: () => relay });
  session.on('error', () => lost.abort()).on('close', () => lost.abort());
  const server = http.createServer((request, response) => {
    if (session.closed || session.destroyed) return void response.destroy();
    const stream = session.request({ ':method': 'CONNECT', ':authority': 'agent' });
    const forwarded = http.request({
      createConnection: () => stream,
      method: request.method,
      path: request.url,
      headers: { ...request.headers, forwarded: 'for=unknown', connection: 'close' },
    });
    forwarded.on('response', (reply) => passOn(reply, response));
    forwarded.on('error', () => {
      // The relay of tserf 0.1.0 resets the stream after the reply, which is still being passed on.
      if (!response.headersSent) response.destroy();
    });
    response.on('close', () => forwarded.destroy());
    request.pipe(forwarded);
  });
  server.maxConnections = connectionLimit;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    lost: lost.signal,
    async close() {
      server.close();
      server.closeAllConnections();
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

function passOn(reply: IncomingMessage, response: ServerResponse): void {
  response.writeHead(reply.statusCode ?? 502, reply.headers);
  // An error destroys both streams, which is how the browser finds out.
  pipeline(reply, response, () => {});
}

function join(socket: Duplex, stream: Duplex): void {
  // `pipeline` would reset the stream as soon as the agent closes the connection, and so cut off a
  // response that is waiting for flow control.
  socket.pipe(stream).pipe(socket);
  socket.on('error', (error) => stream.destroy(error)).on('close', () => stream.resume());
  stream.on('error', () => socket.destroy()).on('close', () => socket.destroy());
}
