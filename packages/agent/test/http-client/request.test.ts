import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTcpServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { inspect } from 'node:util';
import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { httpRequest } from '../../src/http-client/client.js';
import { redactUrl } from '../../src/http-client/urls.js';
import { bodyOf, listen, rawServer, withCleanEnvironment } from './servers.js';

withCleanEnvironment();

/** Redirects to the `to` query parameter if there is one, and otherwise describes the request. */
const echo: RequestListener = async (request, response) => {
  const { method, url = '', headers, rawHeaders } = request;
  const query = new URL(url, 'http://echo').searchParams;
  const body = Buffer.concat(await request.toArray()).toString();
  const location = query.get('to');
  if (location !== null) response.writeHead(Number(query.get('status') ?? 302), { location });
  response.end(JSON.stringify({ method, url, headers, rawHeaders, body }));
};

const echoHost = async () => `127.0.0.1:${await listen(createServer(echo))}`;
const received = async (...args: Parameters<typeof bodyOf>) => JSON.parse(await bodyOf(...args));

describe('a request', () => {
  test('sends the same headers as curl, with their usual capitalization', async () => {
    const host = await echoHost();

    const { rawHeaders } = await received(`http://${host}`);

    expect(rawHeaders).toEqual([
      'Host',
      host,
      'User-Agent',
      'tserf',
      'Accept',
      '*/*',
      'Connection',
      'close',
    ]);
  });

  test('sends its body with a length, and its headers as UTF-8', async () => {
    const options = { method: 'POST', body: 'größe', headers: { Title: '€' } };

    const { headers, body } = await received(`http://${await echoHost()}`, options);

    expect(body).toBe('größe');
    expect(headers['content-length']).toBe('7');
    expect(Buffer.from(headers.title, 'latin1').toString()).toBe('€');
  });

  test.each([
    ['ada%40example.com:p%3A%2Fw', 'ada@example.com:p:/w'],
    ['ada:100%', 'ada:100%'],
    ['ada:%ff', 'ada:\xff'],
    ['token', 'token:'],
    ['ada:a/b+c#d?e', 'ada:a/b+c#d?e'],
    ['ada@example.com:a/b', 'ada@example.com:a/b'],
  ])('sends the credentials %s as Basic authentication', async (login, decoded) => {
    const { headers } = await received(`http://${login}@${await echoHost()}`);

    expect(headers.authorization).toBe(`Basic ${btoa(decoded)}`);
  });

  test('reaches internationalized names and subdomains of localhost', async () => {
    const port = await listen(createServer(echo));

    const { headers } = await received(`http://bücher.localhost:${port}`);

    expect(headers.host).toBe(`xn--bcher-kva.localhost:${port}`);
  });

  const hasIPv6 = Object.values(networkInterfaces())
    .flat()
    .some((each) => each?.address === '::1');

  test.runIf(hasIPv6)('reaches localhost on ::1, whatever the hosts file says', async () => {
    const port = await listen(createServer(echo), '::1');

    expect((await received(`http://localhost:${port}`)).url).toBe('/');
  });

  test('tries a port that fetch blocks', async () => {
    await expect(httpRequest('http://127.0.0.1:1')).rejects.toMatchObject({
      code: 'CONNECTION',
      message: 'connection refused',
    });
  });

  test('never reuses a connection, which may have gone stale', async () => {
    const server = createServer(({ socket }, response) =>
      response.setHeader('connection', 'keep-alive').end(`${socket.remotePort}`),
    );
    const url = `http://127.0.0.1:${await listen(server)}`;

    expect(await bodyOf(url)).not.toBe(await bodyOf(url));
  });

  test.each([
    ['http://ada:S3CRET@127.0.0.1:1/?token=S3CRET', {}],
    ['http://ada:S3CRET@/', {}],
    ['ftp://ada:S3CRET@127.0.0.1/', {}],
    ['http://127.0.0.1:1', { authorization: 'S3CRET\r\nFLUSHALL' }],
  ])('to %s with %j fails without revealing credentials', async (url, headers) => {
    const error = await httpRequest(url, { headers }).catch((thrown) => thrown);

    expect(error.name).toBe('HttpError');
    expect(inspect(error, { depth: null })).not.toContain('S3CRET');
  });
});

describe('a response', () => {
  const ok = 'HTTP/1.1 200 OK\r\n';
  const rest = 'Content-Length: 2\r\n\r\nok';

  test.each([
    ['bare line feeds', 'HTTP/1.0 200\nA: b\n\nok'],
    ['180 kB of headers', `${ok}${`A: ${'x'.repeat(9_000)}\r\n`.repeat(20)}${rest}`],
    [
      'a length and chunks',
      `${ok}Content-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n`,
    ],
    ['early hints', `HTTP/1.1 103 Hints\r\nLink: a\r\n\r\n${ok}${rest}`],
    ['bytes after its end', `${ok}${rest}junk\r\n`],
  ])('with %s is accepted', async (_, response) => {
    expect(await bodyOf(await rawServer(response))).toBe('ok');
  });

  test.each([
    ['nothing', '', 'connection closed without a response'],
    [
      'an upgrade',
      'HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n',
      'connection closed without a response',
    ],
    ['another protocol', `SSH-2.0\r\n${ok}${rest}`, 'the response is not valid HTTP'],
    [
      'contradicting lengths',
      `${ok}Content-Length: 1\r\n${rest}`,
      'the response is not valid HTTP',
    ],
    ['400 kB of headers', `${ok}A: ${'x'.repeat(400_000)}\r\n${rest}`, 'too large'],
    ['too few bytes', `${ok}Content-Length: 9\r\n\r\nok`, 'before the response was complete'],
    [
      'no last chunk',
      `${ok}Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n`,
      'before the response was complete',
    ],
  ])('with %s is an error', async (_, response, message) => {
    await expect(bodyOf(await rawServer(response))).rejects.toThrow(message);
  });

  test('is not decompressed', async () => {
    const compressed = gzipSync('text');
    const server = createServer((_, response) =>
      response.setHeader('content-encoding', 'gzip').end(compressed),
    );

    expect(await bodyOf(`http://127.0.0.1:${await listen(server)}`)).toBe(compressed.toString());
  });

  test('is delivered in full to a slow reader', async () => {
    const url = await rawServer(`${ok}Content-Length: 3000000\r\n\r\n${'x'.repeat(3_000_000)}`);
    let length = 0;

    for await (const chunk of (await httpRequest(url)).body) {
      length += chunk.length;
      await new Promise((resolve) => setTimeout(resolve, 1));
    }

    expect(length).toBe(3_000_000);
  });

  test('that is aborted closes its connection, and does not look complete', async () => {
    const server = createTcpServer((socket) => socket.resume().write(`${ok}\r\npart`));
    const closed = once(server, 'connection').then(([socket]) => once(socket, 'close'));
    const aborter = new AbortController();
    const { body } = await httpRequest(`http://127.0.0.1:${await listen(server)}`, {
      signal: aborter.signal,
    });

    const reading = async () => {
      for await (const _ of body) aborter.abort(new Error('enough'));
    };

    await expect(reading()).rejects.toThrow('enough');
    await closed;
  });
});

describe('a redirect', () => {
  test('forwards credentials only within the origin', async () => {
    const first = await echoHost();
    const options = { headers: { Cookie: 'a=b' } };

    const same = await received(`http://ada:pw@${first}/?to=/next`, options);
    const other = await received(`http://ada:pw@${first}/?to=http://${await echoHost()}`, options);

    expect(same.headers).toMatchObject({ authorization: `Basic ${btoa('ada:pw')}`, cookie: 'a=b' });
    expect(Object.keys(other.headers)).toEqual(['host', 'user-agent', 'accept', 'connection']);
  });

  test.each([
    [302, 'GET', ''],
    [303, 'GET', ''],
    [307, 'POST', 'text'],
  ])('%i of a POST leads to a %s', async (status, method, body) => {
    const url = `http://${await echoHost()}/?to=/next&status=${status}`;

    expect(await received(url, { method: 'POST', body: 'text' })).toMatchObject({ method, body });
  });

  test.each([
    ['none', '/next'],
    ['same-host', 'http://other.invalid/'],
    ['follow', 'file:///etc/passwd'],
  ] as const)('is the response if %s excludes %s', async (redirects, to) => {
    const response = await httpRequest(`http://${await echoHost()}/?to=${to}`, { redirects });
    response.close();

    expect(response).toMatchObject({ status: 302, headers: { location: to } });
  });

  test('to the site in the Host header stays on the chosen server', async () => {
    const url = `http://${await echoHost()}/?to=http://shop.invalid/next`;

    expect(await received(url, { headers: { Host: 'shop.invalid' } })).toMatchObject({
      url: '/next',
      headers: { host: 'shop.invalid' },
    });
  });

  test('may have a path in raw UTF-8', async () => {
    const url = await rawServer(
      `HTTP/1.1 302 Found\r\nLocation: http://${await echoHost()}/ä\r\n\r\n`,
    );

    expect((await received(url)).url).toBe('/%C3%A4');
  });

  test('cannot lead to an address that is refused', async () => {
    const refusal = (address: string) => (address === '127.0.0.1' ? undefined : 'not allowed');
    const url = `http://${await echoHost()}/?to=http://127.0.0.2:1/`;

    await expect(httpRequest(url, { refusal })).rejects.toThrow(
      'not allowed (after a redirect to http://127.0.0.2:1)',
    );
  });

  test('in a loop is an error', async () => {
    const url = await rawServer('HTTP/1.1 302 Found\r\nLocation: /\r\n\r\n');

    await expect(httpRequest(url)).rejects.toMatchObject({ code: 'TOO_MANY_REDIRECTS' });
  });
});

test.each([
  ['https://ada:pw@example.com:8443/a/b#c', 'https://example.com:8443/a/b'],
  ['https://example.com/?a=1&token&dG9rZW4==', 'https://example.com/?a=…&…&…'],
  ['https://example.com/?token', 'https://example.com/?…'],
  ['https://ada:p/w@example.com/a', 'https://example.com/a'],
  ['https://ada:12/pw@example.com/a', '(invalid URL)'],
  ['ada:pw@example.com', '(invalid URL)'],
])('%s is shown as %s', (url, shown) => {
  expect(redactUrl(url)).toBe(shown);
});
