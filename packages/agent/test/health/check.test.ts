import { createServer } from 'node:http';
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, test } from 'vitest';
import { checkResultOf, checkSchema, runCheck } from '../../src/health/check.js';
import { isRunning } from '../running.js';

const { signal } = new AbortController();
const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

async function listen(server: Server): Promise<number> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return (server.address() as AddressInfo).port;
}

const run = (check: unknown) => checkResultOf(runCheck(checkSchema.parse(check), { signal }));

test('HTTP is fine with a status from 200 to 399', async () => {
  const port = await listen(
    createServer(({ url }, response) => response.writeHead(Number(url?.slice(1))).end('text')),
  );

  for (const status of [200, 204, 302])
    expect(await run(`http://127.0.0.1:${port}/${status}`)).toEqual({});
  for (const status of [404, 503])
    expect(await run(`http://127.0.0.1:${port}/${status}`)).toEqual({
      problem: `status ${status}`,
    });
});

test('HTTP has the headers of the options, also the host', async () => {
  const port = await listen(
    createServer(({ headers }, response) =>
      response.writeHead(headers.host === 'shop.example' ? 200 : 404).end(),
    ),
  );

  const check = { http: `http://localhost:${port}/`, headers: { Host: 'shop.example' } };

  expect(await run(check)).toEqual({});
});

test('TCP is fine when the port accepts connections', async () => {
  const port = await listen(createTcpServer((socket) => socket.end()));

  expect(await run(`tcp://127.0.0.1:${port}`)).toEqual({});
  expect(await run('tcp://127.0.0.1:1')).toEqual({ problem: 'connection refused' });
  expect(await run('tcp://no-such-host.invalid:1')).toEqual({
    problem: expect.stringContaining('lookup no-such-host.invalid'),
  });
});

test('a server that accepts connections and never answers has failed', async () => {
  const port = await listen(createTcpServer());

  expect(await run({ http: `http://127.0.0.1:${port}`, timeout: '50ms' })).toEqual({
    problem: 'no answer within 50ms',
  });
});

test.each([
  ['in parts', ['HTTP/1.0 2', '00', '\r\n'], undefined],
  ['after hints', ['HTTP/1.1 103 Hints\r\nLink: a\r\n', '\r\nHTTP/1.1 503 No\r\n'], 'status 503'],
  ['with an upgrade', ['HTTP/1.1 101 Switching\r\n\r\n'], 'connection closed without an answer'],
  ['of another protocol', ['SSH-2.0\r\nHTTP/1.1 200 OK\r\n'], 'the answer is not HTTP'],
  ['without an end', ['HTTP/1.1 100 Continue\r\n\r\n'.repeat(1_000)], 'the answer is not HTTP'],
])('understands an answer %s', async (_, parts, problem) => {
  const server = createTcpServer(async (socket) => {
    socket.resume().on('error', () => {});
    for (const part of parts) await sleep(5, socket.write(part));
    socket.end();
  });

  expect(await run(`http://127.0.0.1:${await listen(server)}`)).toEqual({ problem });
});

test('HTTP sends the login and the query of the address', async () => {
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
    expect((await run({ http: 'http://127.0.0.1:1', headers })).problem).toMatch(/header/i);
  },
);

test('the reason of a failed command has its output, but not the command', async () => {
  expect(await run('echo no database; PASSWORD=secret; exit 3')).toEqual({
    problem: 'exit status 3: no database',
  });
});

test('a command that hangs ends with everything that it has started', async () => {
  const { problem = '' } = await run({
    command: 'sleep 1000 & echo child $!; (sleep 1000; true) & wait',
    timeout: '200ms',
  });

  expect(problem).toMatch(/timed out after 200ms.*child \d+/);
  const [, child] = /child (\d+)/.exec(problem) ?? [];
  expect(isRunning(Number(child))).toBe(false);
});

test.each([
  ['ftp://127.0.0.1/', 'must be http'],
  ['tcp://127.0.0.1', 'must be http'],
  ['http://', 'must be http'],
  [{ every: '5s' }, "needs one of 'http', 'tcp' and 'command'"],
  [{ http: 'http://a/', tcp: 'tcp://a:1' }, "needs one of 'http', 'tcp' and 'command'"],
  [{ command: 'true', from: 3 }, 'members run no commands for each other'],
])('%j is refused', (check, reason) => {
  expect(() => checkSchema.parse(check)).toThrow(reason);
});
