import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import type { Engine } from '../../src/engine/engine.js';
import { connectEngine } from '../../src/engine/engine.js';

/** An environment in which `docker` isn't installed. */
export const withoutCli = { PATH: '/nonexistent', HOME: '/nonexistent' };

interface ReceivedRequest {
  /** For example, `POST /build`. */
  readonly line: string;
  readonly headers: IncomingMessage['headers'];
  readonly body: Buffer;
}

export interface FakeEngine {
  readonly docker: Engine;
  readonly requests: readonly ReceivedRequest[];
}

/**
 * A fake engine with one response per request line, such as `GET /networks`. Other requests get a
 * 404. Buffers are sent as is, and everything else as JSON.
 */
export async function fakeEngine(given: Readonly<Record<string, unknown>>): Promise<FakeEngine> {
  const version = { Version: '28.0.1', ApiVersion: '1.48' };
  const answers: Readonly<Record<string, unknown>> = { 'GET /version': version, ...given };
  const requests: ReceivedRequest[] = [];
  const server = createServer(async (request, response) => {
    const line = `${request.method} ${request.url?.split('?')[0]}`;
    requests.push({ line, headers: request.headers, body: await buffer(request) });
    response.statusCode = line in answers ? 200 : 404;
    response.setHeader('content-type', 'application/json');
    const answer = answers[line] ?? { message: 'no such thing' };
    response.end(Buffer.isBuffer(answer) ? answer : JSON.stringify(answer));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const docker = await connectEngine({ host: `tcp://127.0.0.1:${port}`, env: withoutCli });
  requests.length = 0;
  return { docker, requests };
}
