import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { checkSchema } from '@tserf/agent/experimental';
import { healthOf } from '@tserf/rollout';
import { afterAll, expect, test } from 'vitest';
import { siteHealth } from '../../src/deploy/app/site-health.js';

const shop = 'https://shop.example.com';

/** Behaves like a framework in production. */
const server = createServer(({ headers, url }, response) => {
  if (headers['x-forwarded-proto'] === 'http')
    response.writeHead(301, { location: `https://${headers.host}:1/` });
  else if (`${headers['x-forwarded-proto']}://${headers.host}` !== shop) response.writeHead(400);
  else if (url === '/admin') response.writeHead(302, { location: `${shop}/login` });
  response.end();
}).listen(0, '127.0.0.1');
await once(server, 'listening');
afterAll(() => void server.close());
const { port } = server.address() as AddressInfo;

async function check(sites: string[], { path = '/', headers = {}, appPort = port } = {}) {
  const given = checkSchema.parse({ http: `http://127.0.0.1:${port}${path}`, headers });
  const built = siteHealth(
    { sites: async () => sites },
    { health: given, port: appPort },
    (health) => healthOf({ health, health_timeout: 1, healthy_for: 1, command_timeout: 1 }),
  );
  return built?.check(new AbortController().signal);
}

test("a check carries the site's host and scheme", async () => {
  await expect(check([])).rejects.toThrow('status 400');
  await expect(check([shop])).resolves.toBeDefined();
});

test("a redirect to the site stays on the app's port", async () => {
  await expect(check([shop], { path: '/admin' })).resolves.toBeDefined();
});

test("the check's own headers win", async () => {
  const checking = check([shop], { headers: { HOST: 'mine' } });
  await expect(checking).rejects.toThrow('status 400 (with Host: mine)');
});

test('a check of another port is left alone', async () => {
  await expect(check([shop], { appPort: 1 })).rejects.toThrow('status 400');
});

test.for([
  [[], "set Host in the check's 'headers'"],
  [['https://example.com'], "the app must accept its site's name, example.com"],
  [['https://example.com', shop], 'if example.com only redirects, list shop.example.com before it'],
  [['http://shop.example.com'], 'the app needs X-Forwarded-Proto: https'],
] as const)('a failure with the sites %j says what to do', async ([sites, remedy]) => {
  await expect(check([...sites])).rejects.toThrow(remedy);
});
