import { type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

/** A single request on a dedicated connection. */
export interface WireRequest {
  readonly method: string;
  /** The path and query, or the whole URL for a proxy. */
  readonly target: string;
  /** By lowercase name, including `host`. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
}

/** Maximum size of the response headers, as in curl. Node.js defaults to 16 KiB. */
const headerLimitBytes = 300 * 1_024;

/**
 * Lenient parsing is safe here because request smuggling requires connection reuse, and these
 * connections are never reused.
 */
export const parserOptions = { insecureHTTPParser: true, maxHeaderSize: headerLimitBytes };

export function sendHttp1(socket: Socket, wire: WireRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const outgoing = request({
      ...parserOptions,
      createConnection: () => plainStream(socket),
      method: wire.method,
      path: wire.target,
      headers: Object.fromEntries(
        Object.entries(wire.headers).map(([name, value]) => [capitalized(name), value]),
      ),
    });
    outgoing.on('error', reject);
    // After `101 Switching Protocols`, `close` is the only event that fires.
    outgoing.on('close', () => reject(new Error('connection closed without a response')));
    outgoing.on('response', resolve);
    outgoing.end(wire.body);
  });
}

/**
 * Wraps a socket, because Node.js 26 refuses one that has already received data. That protects
 * reused connections, but some health endpoints (xinetd, netcat) respond before they read.
 */
function plainStream(socket: Socket): Duplex {
  const stream = new Duplex({
    read: () => socket.resume(),
    // One write for the headers and the body, as such a server may have closed by the second.
    writev: (parts, done) => socket.write(Buffer.concat(parts.map(({ chunk }) => chunk)), done),
  });
  socket.on('data', (chunk) => {
    if (!stream.push(chunk)) socket.pause();
  });
  socket.on('end', () => stream.push(null));
  socket.on('error', (error) => stream.destroy(error));
  socket.on('close', () => {
    if (!socket.readableEnded) stream.destroy();
  });
  return stream.on('close', () => socket.destroy());
}

/**
 * Capitalizes a header name, because some embedded servers recognize only the conventional
 * spelling, such as `Content-Length`.
 */
function capitalized(name: string): string {
  return name.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase());
}
