import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test, vi } from 'vitest';
import { connectEngine, engineIn } from '../../src/index.js';

const servers: ReturnType<typeof createServer>[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
  vi.unstubAllEnvs();
});

/** A fake engine that only reports its version. */
async function engineOf(version: object): Promise<string> {
  const server = createServer((_, response) => {
    response.setHeader('content-type', 'application/json').end(JSON.stringify(version));
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('connects to an engine that is new enough', async () => {
  const host = await engineOf({ Version: '28.0.1', ApiVersion: '1.48' });

  expect(await connectEngine({ host })).toBeDefined();
});

test('connects to the given socket regardless of DOCKER_HOST', async () => {
  const other = await engineOf({ Version: '28.0.1', ApiVersion: '1.48' });
  vi.stubEnv('DOCKER_HOST', other);

  await expect(connectEngine({ host: 'unix:///nonexistent.sock' })).rejects.toMatchObject({
    code: 'UNREACHABLE',
    message: expect.stringContaining('connect ENOENT /nonexistent.sock'),
  });
});

test('rejects an engine that is too old', async () => {
  const host = await engineOf({ Version: '17.03', ApiVersion: '1.27' });

  await expect(connectEngine({ host })).rejects.toMatchObject({
    code: 'UNREACHABLE',
    message: `${host}: Docker 17.03 is too old`,
  });
});

test.each(['docker.example', 'http://127.0.0.1:2375', 'tcp://'])(
  'rejects the address %s',
  async (host) => {
    await expect(connectEngine({ host })).rejects.toMatchObject({ code: 'INVALID' });
  },
);

test.each([
  [{ DOCKER_CERT_PATH: '/certificates' }, undefined],
  [{ DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: '/certificates' }, '/certificates'],
  [{ DOCKER_TLS_VERIFY: '1', DOCKER_CONFIG: '/config' }, '/config'],
  [{ DOCKER_TLS_VERIFY: '1', HOME: '/home/ada' }, '/home/ada/.docker'],
])('with %j, certificates are in %s', (env, certificates) => {
  expect(engineIn(env).certificates).toBe(certificates);
});

test('does not connect without the certificates that TLS needs', async () => {
  const host = await engineOf({ Version: '28.0.1', ApiVersion: '1.48' });

  await expect(connectEngine({ host, certificates: '/nonexistent' })).rejects.toMatchObject({
    code: 'INVALID',
    message: expect.stringContaining('/nonexistent/ca.pem'),
  });
});
