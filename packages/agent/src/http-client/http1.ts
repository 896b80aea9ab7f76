import { request } from 'node:http';
import type { Socket } from 'node:net';
import { headerLimitBytes, type WireRequest, type WireResponse } from './exchange.js';
import { withRepairedHead } from './repair-head.js';

/**
 * Lenient parsing is safe here because request smuggling requires connection reuse, and these
 * connections are never reused.
 */
export const parserOptions = { insecureHTTPParser: true, maxHeaderSize: headerLimitBytes };

export function sendHttp1(socket: Socket, wire: WireRequest): Promise<WireResponse> {
  return new Promise((resolve, reject) => {
    const outgoing = request({
      ...parserOptions,
      createConnection: () => withRepairedHead(socket),
      method: wire.method,
      path: wire.target,
      headers: Object.fromEntries(
        Object.entries(wire.headers).map(([name, value]) => [capitalized(name), value]),
      ),
    });
    outgoing.on('error', reject);
    // After `101 Switching Protocols`, `close` is the only event that fires.
    outgoing.on('close', () => reject(new Error('connection closed without a response')));
    outgoing.on('response', (response) => {
      const { statusCode = 0, statusMessage = '', headers } = response;
      resolve({ status: statusCode, statusText: statusMessage, headers, body: response });
    });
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
