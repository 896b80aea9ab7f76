import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { createServer as createTcpServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test, vi } from 'vitest';
import { checkResultOf, runCheck } from '../../src/health/check.js';
import { checkSchema } from '../../src/health/check-schema.js';
import { certificateIssuer, listen, withCleanEnvironment } from '../http-client/servers.js';
import { isRunning } from '../running.js';

withCleanEnvironment();

const { signal } = new AbortController();
const run = (check: unknown) => checkResultOf(runCheck(checkSchema.parse(check), { signal }));
const passed = { responseMs: expect.any(Number) };

/** Starts a server that responds to `/STATUS?LOCATION`, and resolves to its origin. */
async function statusServer(): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    const [status, location] = url.slice(1).split('?');
    response.writeHead(Number(status), location === undefined ? {} : { location }).end('text');
  });
  return `http://127.0.0.1:${await listen(server)}`;
}

test.each([
  ['200', undefined, undefined],
  ['204', undefined, undefined],
  ['304', undefined, 'status 304'],
  ['503', undefined, 'status 503'],
  ['401', 401, undefined],
  ['200', 401, 'status 200'],
  ['404', [200, '4xx'], undefined],
  ['404', '200-403', 'status 404'],
  ['302?/200', undefined, undefined],
  ['302?/503', undefined, 'status 503'],
  ['302?/503', 302, undefined],
  [
    '301?https://127.0.0.1:1/',
    undefined,
    "connection refused (after a redirect to https://127.0.0.1:1); if a proxy or CDN handles HTTPS, the app needs X-Forwarded-Proto: https, from that proxy and in the check's 'headers'",
  ],
  ['301?https://a:b@other.invalid/c', undefined, 'status 301 (a redirect to other.invalid)'],
  ['301?https://other.invalid/', '3xx', undefined],
])(
  'for the response %s and the status option %j, the reported problem is %s',
  async (path, status, problem) => {
    const result = await run({ http: `${await statusServer()}/${path}`, status });

    expect(result).toEqual(problem === undefined ? passed : { problem });
  },
);

test('the text may span chunks, and the rest of the body is not awaited', async () => {
  const server = createServer(async (_, response) => {
    for (const part of ['database: ', 'o', 'k']) await sleep(5, response.write(part));
  });

  expect(await run({ http: `http://127.0.0.1:${await listen(server)}`, contains: ': ok' })).toEqual(
    passed,
  );
});

test('a missing text fails the check, without revealing or reading all of the body', async () => {
  const endless = createServer((_, response) => response.write(Buffer.alloc(2 ** 21)));

  expect(await run({ http: `${await statusServer()}/200`, contains: 'ok' })).toEqual({
    problem: 'the body does not contain "ok"',
  });
  expect(await run({ http: `http://127.0.0.1:${await listen(endless)}`, contains: 'ok' })).toEqual({
    problem: 'the first MiB of the body does not contain "ok"',
  });
});

test('the response time is measured, and can be limited', async () => {
  const server = createServer((_, response) => setTimeout(() => response.end(), 30));
  const http = `http://127.0.0.1:${await listen(server)}`;

  expect((await run({ http, max_response_time: '5s' })).responseMs).toBeGreaterThan(25);
  expect((await run({ http, max_response_time: '10ms' })).problem).toMatch(
    /^took \S+s, over the limit of 10ms$/,
  );
});

test('a check uses the proxy unless its target is this machine', async () => {
  const proxy = createServer((_, response) => response.writeHead(418).end());
  vi.stubEnv('http_proxy', `127.0.0.1:${await listen(proxy)}`);

  expect(await run('http://site.invalid')).toEqual({ problem: 'status 418' });
  expect(await run(`${await statusServer()}/200`)).toEqual(passed);
});

describe('a self-signed certificate that expires in ten days', () => {
  const certificate = certificateIssuer()({ commonName: 'a', names: 'IP:127.0.0.1', days: 10 });
  const ca = certificate.file;
  const warning = expect.stringMatching(/^the certificate expires on [\d-]+ [\d:]+ UTC$/);

  test.each([
    ['fails by default', {}, { problem: 'self-signed certificate' }],
    ['passes with a warning if it is the CA', { ca }, { ...passed, warning }],
    ['passes with a warning if the check is insecure', { insecure: true }, { ...passed, warning }],
    ['is not yet worth a warning of a week', { ca, certificate_warning_days: 7 }, passed],
  ])('%s', async (_, options, result) => {
    const port = await listen(createTlsServer(certificate, (_, response) => response.end()));

    expect(await run({ http: `https://127.0.0.1:${port}`, ...options })).toEqual(result);
  });
});

test('an HTTP check sends the configured headers, including Host', async () => {
  const port = await listen(
    createServer(({ headers }, response) =>
      response.writeHead(headers.host === 'shop.example' ? 200 : 404).end(),
    ),
  );

  const check = { http: `http://localhost:${port}/`, headers: { Host: 'shop.example' } };

  expect(await run(check)).toEqual(passed);
});

test('a TCP check passes if the port accepts connections', async () => {
  const port = await listen(createTcpServer((socket) => socket.end()));

  expect(await run(`tcp://127.0.0.1:${port}`)).toEqual(passed);
  expect(await run('tcp://127.0.0.1:1')).toEqual({ problem: 'connection refused' });
  expect(await run('tcp://no-such-host.invalid:1')).toEqual({
    problem: expect.stringContaining('lookup no-such-host.invalid'),
  });
});

test('a server that accepts connections but never responds fails the check', async () => {
  const port = await listen(createTcpServer());

  expect(await run({ http: `http://127.0.0.1:${port}`, timeout: '50ms' })).toEqual({
    problem: 'no response within 50ms',
  });
});

test('understands a response that arrives in parts', async () => {
  const server = createTcpServer(async (socket) => {
    socket.resume();
    for (const part of ['HTTP/1.0 2', '00', '\r', '\nA: b\r\n\r', '\n'])
      await sleep(5, socket.write(part));
  });

  expect(await run(`http://127.0.0.1:${await listen(server)}`)).toEqual(passed);
});

test("an HTTP check sends the URL's credentials and query string", async () => {
  const seen: unknown[] = [];
  const server = createServer(({ url, headers }, response) => {
    seen.push(url, headers.authorization);
    response.end();
  });

  await run(`http://ada:p%40ss@127.0.0.1:${await listen(server)}/a b?c=d#e`);

  expect(seen).toEqual(['/a%20b?c=d', `Basic ${btoa('ada:p@ss')}`]);
});

test.each([{ a: 'b\r\nFLUSHALL' }, { 'FLUSHALL\r\na': 'b' }])(
  'the header %j is not sent',
  async (headers) => {
    const check = { ...checkSchema.parse('http://127.0.0.1:1'), headers };

    await expect(runCheck(check, { signal })).rejects.toThrow(/header/i);
  },
);

test('the reason for a failed command includes its output, but not the command', async () => {
  expect(await run('echo no database; PASSWORD=secret; exit 3')).toEqual({
    problem: 'exit status 3: no database',
  });
});

test("a hung command's process group is killed", async () => {
  const { problem = '' } = await run({
    command: 'sleep 1000 & echo child $!; (sleep 1000; true) & wait',
    // Long enough for the shell to start its child on a busy machine.
    timeout: '2s',
  });

  expect(problem).toMatch(/timed out after 2s.*child \d+/);
  const [, child] = /child (\d+)/.exec(problem) ?? [];
  expect(isRunning(Number(child))).toBe(false);
});

test.each([
  ['ftp://127.0.0.1/', 'must be http'],
  ['tcp://127.0.0.1', 'must be http'],
  ['http://', 'must be http'],
  ['tcp://a:0', 'must be http'],
  ['tcp://a/b:80', 'must be http'],
  ['127.0.0.1:8080', 'did you mean tcp://127.0.0.1:8080?'],
  ['[::1]:8080', 'did you mean tcp://[::1]:8080?'],
  [':8080', 'did you mean tcp://127.0.0.1:8080?'],
  [8080, 'did you mean tcp://127.0.0.1:8080?'],
  ['localhost:8080/health?key=secret', 'did you mean http://localhost:8080/health?)'],
  ['localhost:$PORT/up', 'did you mean http://localhost:PORT/up?'],
  ['shop.example.com', 'did you mean http://shop.example.com/?'],
  [{ command: 'https://a/' }, "put it in 'http'"],
  [' ', 'would always pass'],
  [{ tcp: 'tcp://a:1', headers: { Host: 'a' } }, "applies only to 'http' checks"],
  [{ http: 'http://a/', headers: { 'Host:': 'a' } }, 'must be the name of a header'],
  [{ http: 'http://a/', headers: { Host: 'a\n' } }, 'must not contain a line break'],
  [{ every: '5s' }, "needs exactly one of 'http', 'tcp' or 'command'"],
  [{ http: 'http://a/', tcp: 'tcp://a:1' }, "needs exactly one of 'http', 'tcp' or 'command'"],
  [{ http: 'http://a/', status: '399-200' }, 'must be a status'],
  [{ http: 'http://a/', status: [] }, 'must be a status'],
  [{ tcp: 'tcp://a:1', contains: 'ok' }, "applies only to 'http' checks"],
  [{ http: 'https://a/', ca: 'ca.pem', insecure: true }, 'has no effect'],
  [{ http: 'https://a/', ca: 'ca.pem', from: 1 }, "cannot be used with 'from'"],
  [{ http: 'http://a/', max_response_time: '6s' }, "is longer than 'timeout'"],
  [{ command: 'true', from: 3 }, 'members do not run commands for each other'],
])('%j is refused', (check, reason) => {
  expect(() => checkSchema.parse(check)).toThrow(reason);
});

test.each(['check.sh', 'checks.d/web', './example.com', 'curl localhost:80', ':', 'C:/check.exe'])(
  '%s is a command',
  (command) => {
    expect(checkSchema.parse(command)).toMatchObject({ command });
  },
);
