import { createServer, type IncomingMessage, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect, createServer as createTcpServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { inspect } from 'node:util';
import { expect, test, vi } from 'vitest';
import { proxyFor } from '../../src/http-client/proxy-settings.js';
import { bodyOf, certificateIssuer, listen, withCleanEnvironment } from './servers.js';

withCleanEnvironment();

const certificate = certificateIssuer()({
  commonName: 'site',
  names: 'DNS:site.invalid,DNS:localhost',
});

test.each([
  ['http', { http_proxy: 'a', all_proxy: 'b' }, 'http a 1080'],
  ['http', { http_proxy: 'ada:12/p@w@a:80' }, 'http a 80'],
  ['http', { HTTP_PROXY: 'a', https_proxy: 'b' }, 'http a 1080'],
  ['http', { HTTP_PROXY: 'a', REQUEST_METHOD: 'GET' }, undefined],
  ['https', { https_proxy: 'a:80', HTTPS_PROXY: 'b' }, 'http a 80'],
  ['https', { https_proxy: '', HTTPS_PROXY: 'https://b/' }, 'https b 443'],
  ['https', { http_proxy: 'a', ALL_PROXY: 'HTTP://[::1]:9' }, 'http ::1 9'],
  ['http', { http_proxy: 'a', no_proxy: 'other', NO_PROXY: '*' }, 'http a 1080'],
])('for %s, %j selects %s', (scheme, environment, expected) => {
  const proxy = proxyFor(new URL(`${scheme}://site`), environment);

  expect(proxy && `${proxy.scheme} ${proxy.host} ${proxy.port}`).toBe(expected);
});

test.each([
  ['*', 'a.example', true],
  ['x,*', 'a.example', false],
  ['example', 'a.example', true],
  ['x, .EXAMPLE.', 'example', true],
  ['ample', 'a.example', false],
  ['a.example', 'a.example.', true],
  ['x 10.0.0.0/8', '10.1.2.3', true],
  ['10.0.0.0/8', '11.1.2.3', false],
  ['.2.3', '10.1.2.3', false],
  ['fd00::/8', '[fd00::1]', true],
  ['127.0.0.1', 'localhost', false],
])('NO_PROXY=%s exempts %s: %s', (NO_PROXY, host, isExempt) => {
  expect(proxyFor(new URL(`http://${host}`), { http_proxy: 'a', NO_PROXY }) === undefined).toBe(
    isExempt,
  );
});

/**
 * Starts a site that echoes the proxy credentials it receives. Only the proxies know its address.
 */
function site(): Promise<number> {
  return listen(
    createTlsServer(certificate, ({ headers }, response) =>
      response.end(`site ${headers['proxy-authorization']}`),
    ),
  );
}

function tunnel(client: Socket, port: number): void {
  pipeline(client, connect(port, '127.0.0.1'), client, () => client.destroy());
}

/** Makes `server` a proxy with the credentials `ada` and `p@ss`. */
function httpProxy(server: Server): Promise<number> {
  const isAllowed = ({ headers }: IncomingMessage) =>
    headers['proxy-authorization'] === `Basic ${btoa('ada:p@ss')}`;
  server.on('request', (request, response) => response.end(`${request.url} ${isAllowed(request)}`));
  server.on('connect', (request, socket: Socket) => {
    if (!isAllowed(request)) return void socket.end('HTTP/1.1 407 Login\r\n\r\n');
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    tunnel(socket, Number(request.url?.split(':')[1]));
  });
  return listen(server);
}

test('plain HTTP goes to the proxy with the full URL and the proxy credentials', async () => {
  vi.stubEnv('http_proxy', `ada:p%40ss@127.0.0.1:${await httpProxy(createServer())}`);

  expect(await bodyOf('http://bob:pw@site.invalid/a?b')).toBe('http://site.invalid/a?b true');
});

test.each(['http', 'https'])(
  'HTTPS is tunneled through an %s proxy, whose credentials are not forwarded',
  async (scheme) => {
    const port = await httpProxy(scheme === 'http' ? createServer() : createTlsServer(certificate));
    vi.stubEnv('SSL_CERT_FILE', certificate.file);
    vi.stubEnv('SSL_CERT_DIR', '/none');
    vi.stubEnv('https_proxy', `${scheme}://ada:p%40ss@localhost:${port}`);

    expect(await bodyOf(`https://site.invalid:${await site()}`)).toBe('site undefined');
  },
);

test.each([
  ['http', () => httpProxy(createServer()), /^proxy 127\.0\.0\.1:\d+: status 407/],
  ['https', async () => 1, /^proxy 127\.0\.0\.1:1: connection refused/],
  ['socks5', async () => 1, /^the environment variable all_proxy is invalid/],
])('a proxy error for %s names the proxy, without its password', async (scheme, start, message) => {
  vi.stubEnv('all_proxy', `${scheme}://ada:S3CRET@127.0.0.1:${await start()}`);

  const error = await bodyOf('https://site.invalid', { insecure: true }).catch((thrown) => thrown);

  expect(error).toMatchObject({ code: 'PROXY', message: expect.stringMatching(message) });
  expect(inspect(error, { depth: null })).not.toContain('S3CRET');
});

test.each(['http', 'https'])(
  'a request to an unresponsive proxy for %s can be aborted',
  async (scheme) => {
    const aborter = new AbortController();
    const server = createTcpServer((socket) =>
      socket.on('data', () => aborter.abort(new Error('enough'))),
    );
    vi.stubEnv('all_proxy', `${scheme}://127.0.0.1:${await listen(server)}`);

    const requesting = bodyOf('https://site.invalid', { insecure: true, signal: aborter.signal });

    await expect(requesting).rejects.toThrow('enough');
  },
);

test('a proxy cannot be used to bypass an address restriction', async () => {
  vi.stubEnv('http_proxy', `127.0.0.1:${await httpProxy(createServer())}`);

  await expect(bodyOf('http://localhost', { refusal: () => 'not allowed' })).rejects.toThrow(
    'not allowed',
  );
});
