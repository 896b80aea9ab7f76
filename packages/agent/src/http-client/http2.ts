import { connect } from 'node:http2';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { headerLimitBytes, type WireRequest, type WireResponse } from './exchange.js';
import { incompleteResponse } from './http-error.js';

/** HTTP/2 forbids these headers (RFC 9113 §8.2.2). `host` becomes `:authority`. */
const connectionHeaders = new Set([
  'host',
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
]);

export function sendHttp2(socket: Socket, wire: WireRequest): Promise<WireResponse> {
  return new Promise((resolve, reject) => {
    const session = connect('https://localhost', {
      createConnection: () => socket,
      settings: { enablePush: false, maxHeaderListSize: headerLimitBytes },
    });
    session.on('error', reject);
    const headers = Object.entries(wire.headers).filter(([name]) => !connectionHeaders.has(name));
    const stream = session.request(
      {
        ':method': wire.method,
        ':authority': wire.headers['host'],
        ':path': wire.target,
        ...Object.fromEntries(headers),
      },
      { endStream: wire.body === undefined },
    );
    stream.on('error', reject);
    stream.on('close', () => reject(new Error('connection closed without a response')));
    stream.on('response', ({ ':status': status, ...received }) => {
      const body = completeBody(stream);
      resolve({ status: Number(status), statusText: '', headers: received, body });
    });
    if (wire.body !== undefined) stream.end(wire.body);
  });
}

/**
 * Yields the body, and throws if it is incomplete. Node.js itself ends the stream without an error
 * when the connection closes early.
 */
async function* completeBody(stream: Readable & { rstCode?: number }): AsyncGenerator<Uint8Array> {
  yield* stream;
  if (stream.rstCode) throw incompleteResponse();
}
