import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { get } from 'node:http';
import { type AddressInfo, connect, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { httpProblems } from '../../src/http/check-settings.js';
import type { Settings } from '../../src/main/config/agent-config.js';
import { follow, serve, tokens } from './served-agent.js';

test('serves metrics in the Prometheus format, and publishes events for OpenTelemetry', async () => {
  const published = vi.fn();
  subscribe('tserf:event', published);
  onTestFinished(() => void unsubscribe('tserf:event', published));
  const { agent, ask } = await serve();
  await agent.event('deploy', undefined, false);

  await vi.waitFor(async () =>
    expect((await ask('/metrics')).text).toContain('\ntserf_events_total{event="deploy"} 1\n'),
  );

  const { text } = await ask('/metrics');
  expect(text).toContain('# TYPE tserf_members gauge\ntserf_members{state="alive"} 1\n');
  expect(text).toContain('tserf_dropped_total{what="sends"} 0');
  expect(text).toContain('nodejs_eventloop_lag_seconds');
  const event = expect.objectContaining({ name: 'deploy' });
  await vi.waitFor(() =>
    expect(published).toHaveBeenCalledWith({ node: 'web-1', event }, 'tserf:event'),
  );
});

test('websites do not reach an agent without a token', async () => {
  const { address } = await serve();

  // With DNS rebinding, the browser sends the website's name, which now resolves to this machine.
  const request = get(`${address}/metrics`, { headers: { host: 'evil.example' } });
  const [response] = await once(request, 'response');
  response.resume();

  expect(response.statusCode).toBe(403);
});

const hasIpv6 = JSON.stringify(networkInterfaces()).includes('"::1"');

test.runIf(hasIpv6)('binds both loopback addresses of localhost', async () => {
  const { port } = new URL((await serve()).address);
  await using other = createServer().listen(0, '::1');
  await once(other, 'listening');
  const taken = other.address() as AddressInfo;

  const request = get(`http://[::1]:${port}/metrics`, { headers: { host: 'new.localhost' } });
  const [response] = await once(request, 'response');
  response.resume();

  expect(response.statusCode).toBe(200);
  await expect(serve({ httpAddr: `127.0.0.1:${taken.port}` })).rejects.toThrow(
    /already in use .* has this port: .*'http_addr'/,
  );
});

test('only clients with the token get a response', async () => {
  const { ask } = await serve({ tokens, httpAddr: '0.0.0.0:0' });

  expect((await ask('/metrics')).status).toBe(401);
  expect((await ask('/metrics', { authorization: 'Bearer wrong' })).status).toBe(401);
  expect((await ask('/metrics', { authorization: 'Bearer reader' })).status).toBe(200);
});

test('other websites and proxies do not reach the app', async () => {
  const { request } = await serve();
  const cases: [Record<string, string>, number][] = [
    [{ origin: 'https://evil.example' }, 403],
    [{ origin: 'http://127.0.0.1:1' }, 403],
    [{ origin: 'null' }, 403],
    [{ 'sec-fetch-site': 'cross-site' }, 403],
    [{ 'x-forwarded-for': '203.0.113.7' }, 401],
  ];

  for (const [headers, status] of cases) {
    const response = await request('/private', {}, headers);

    expect(response.status, JSON.stringify(headers)).toBe(status);
    expect(response.headers.get('content-security-policy')).toContain("default-src 'none'");
    expect(response.headers.has('access-control-allow-origin')).toBe(false);
  }
});

test('an app gets only authenticated requests, except for its public files', async () => {
  const { ask } = await serve({ tokens, httpAddr: '0.0.0.0:0' });

  expect(await ask('/public')).toEqual({ status: 200, text: 'public' });
  expect((await ask('/private')).status).toBe(401);
  expect(await ask('/private', { authorization: 'Bearer reader' })).toMatchObject({
    status: 403,
    text: expect.stringContaining('monitor'),
  });
  expect((await ask('/private', { authorization: 'Bearer ci' })).text).toContain("token 'ci'");
});

test("the status of an app's error is kept, whichever copy of HttpStatusError it uses", async () => {
  const error = Object.assign(new Error('gone'), { name: 'HttpStatusError', status: 410 });
  const { ask } = await serve({}, () => ({ serve: () => Promise.reject(error) }));

  expect(await ask('/')).toEqual({ status: 410, text: '{"error":"gone"}\n' });
});

test('an agent without http_addr does not start its app', async () => {
  const startApp = vi.fn();

  await serve({ httpAddr: '' }, startApp);

  expect(startApp).not.toHaveBeenCalled();
});

test('an agent whose app cannot start does not start', async () => {
  await expect(serve({}, () => Promise.reject(new Error('no disk')))).rejects.toMatchObject({
    code: 'HTTP_FAILED',
    message: 'Error starting the HTTP app: no disk',
  });
});

test('idle unauthenticated connections neither lock clients out nor close their streams', async () => {
  const { address, ask, request } = await serve({ tokens });
  const stream = follow(await request('/stream', undefined, { authorization: 'Bearer ci' }));

  for (let count = 0; count < 150; count += 1)
    await once(
      connect(Number(new URL(address).port), '127.0.0.1').on('error', () => {}),
      'connect',
    );

  expect((await ask('/metrics', { authorization: 'Bearer reader' })).status).toBe(200);
  stream.events.length = 0;
  await vi.waitFor(() => expect(stream.events).not.toEqual([]), { timeout: 30_000 });
});

test.each([
  ['requests behind a stream', '', 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'],
  ['tiny chunks', 'Transfer-Encoding: chunked\r\n', '1\r\nx\r\n'],
])('a client that sends many %s loses its connection', async (_, header, piece) => {
  const { address } = await serve();
  const socket = connect(Number(new URL(address).port), '127.0.0.1');
  socket.write(`GET /stream HTTP/1.1\r\nHost: localhost\r\n${header}\r\n`);
  expect(String(await once(socket, 'data'))).toContain('200 OK');

  socket.write(piece.repeat(200) + (header && '0\r\n\r\n'));

  await once(socket, 'close');
});

test.each([
  [{ http_addr: '127.0.0.1:7380' }, undefined],
  [{ http_addr: 'localhost:7380' }, undefined],
  [{ http_addr: '10.0.0.1:7380', tokens }, undefined],
  [{ http_addr: '10.0.0.1:7380' }, 'HTTP at 10.0.0.1:7380 needs a token'],
  [{ http_addr: ':7380' }, 'HTTP at :7380 needs a token'],
  [{ http_addr: '127.0.0.1' }, "'http_addr': address 127.0.0.1: missing port in address"],
])('checks the settings %j', (settings, problem) => {
  const [found] = httpProblems(settings as Settings);

  if (problem === undefined) expect(found).toBeUndefined();
  else expect(found?.message).toContain(problem);
});
