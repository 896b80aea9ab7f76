import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { forwardHttp, serveHttpRelay } from '../src/ssh/http-relay.js';
import { openRelay } from '../src/ssh/open-relay.js';

vi.mock('../src/ssh/open-relay.js');

/** More than the relay can have open at once. */
const requestCount = 120;

test.for([{}, { connection: 'close' }])(
  'requests arrive marked as forwarded, and responses with the headers %o return whole',
  { timeout: 30_000 },
  async (headers) => {
    const padding = '.'.repeat(200_000);
    const agent = createServer({ keepAliveTimeout: 600_000 }, async (request, response) => {
      const body = `${request.headers.forwarded} ${await text(request)}`;
      response.writeHead(200, headers).end(padding + body);
    }).listen(0, '127.0.0.1');
    await once(agent, 'listening');
    const { port } = agent.address() as AddressInfo;
    const relay = createTcpServer({ noDelay: true }, (socket) =>
      serveHttpRelay(socket, { host: '127.0.0.1', port }),
    );
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    const { port: relayPort } = relay.address() as AddressInfo;
    vi.mocked(openRelay).mockResolvedValue(connect(relayPort, '127.0.0.1').setNoDelay());
    const forwarding = await forwardHttp('ssh://web-1', {} as never);
    onTestFinished(async () => {
      await forwarding.close();
      relay.close();
      agent.close().closeAllConnections();
    });

    for (let count = 0; count < requestCount; count++) {
      const body = count % 2 === 0 ? null : 'hello';
      const url = `http://127.0.0.1:${forwarding.port}/`;
      const response = await fetch(url, { method: body ? 'POST' : 'GET', body });

      expect((await response.text()).slice(padding.length)).toBe(`for=unknown ${body ?? ''}`);
    }
  },
);
