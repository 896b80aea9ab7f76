import { type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';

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
      createConnection: () => socket,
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
 * Capitalizes a header name, because some embedded servers recognize only the conventional
 * spelling, such as `Content-Length`.
 */
function capitalized(name: string): string {
  return name.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase());
}
