import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KeptFiles } from '@tserf/agent/experimental';
import { TestHandler, type TestInventoryNode, testMember } from '@tserf/agent/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Caddy } from '../../src/caddy/caddy.js';
import caddy from '../../src/caddy/index.js';
import { Markers } from '../../src/caddy/markers.js';
import { type CaddyOptions, optionsSchema } from '../../src/caddy/options.js';
import { sitesFile, statusHost } from '../../src/caddy/sites-file.js';

const eventually = <T>(check: () => T) => vi.waitFor(check, { timeout: 20_000 });
const web = (name: string, port: number) =>
  testMember({ name, address: '127.0.0.1', tags: { ports: `shop:${port}` } });

/** Nothing listens on this port. */
const closedPort = 1;

async function listen(respond?: RequestListener, host = '127.0.0.1'): Promise<number> {
  const server = createServer(respond).listen(0, host);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/** Starts the plugin with a stand-in for Caddy, which only says what it has loaded. */
async function start({
  importsSites = true,
  isRunning = (): boolean => true,
  sites = { 'http://shop.localhost': 'shop' } as CaddyOptions['sites'],
  inventory = [] as TestInventoryNode[],
} = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-caddy-'));
  const read = (name: string) =>
    existsSync(join(dir, name)) ? readFileSync(join(dir, name), 'utf8') : '';
  const requests: string[] = [];
  const http_port = await listen(({ headers, url }, response) => {
    requests.push(`${headers.host?.split(':')[0]}${url}`);
    if (!isRunning()) return void response.destroy();
    const digest = /tserf-sites (\w+)/.exec(read('sites.caddy'))?.[1];
    response.writeHead(200, importsSites && digest ? { 'tserf-sites': digest } : {}).end();
  });
  const options = { sites, dir, http_port, reload: 'true' };
  const handler = await TestHandler.start(caddy, { options, inventory: () => inventory });
  onTestFinished(() => handler.stop().then(() => rmSync(dir, { recursive: true })));
  const untilPorts = (...ports: number[]) =>
    eventually(async () =>
      expect(await new Markers(dir, 'shop').read()).toEqual(ports.map((it) => `127.0.0.1:${it}`)),
    );
  const untilPool = (pool: object) =>
    eventually(async () => expect((await handler.pools())['caddy-shop']).toMatchObject(pool));
  return { handler, options, read, requests, untilPorts, untilPool };
}

test('a server keeps its old port while the new one is unreachable', async () => {
  const { handler, untilPorts, untilPool } = await start();
  const port = await listen();
  await handler.join(web('web-1', port));
  await untilPorts(port);

  await handler.update('web-1', { ports: `shop:${closedPort}` });

  const reason = expect.stringContaining('cannot connect to 127.0.0.1:1:');
  await untilPool({ servers: [{ state: 'used', address: { port }, reason }] });
  await untilPorts(port);
});

test('a server that refuses connections is rejected, and gets no requests', async () => {
  const { handler, untilPorts, untilPool } = await start();
  const port = await listen();

  await handler.join(web('web-1', closedPort), web('web-2', port));

  await untilPool({ servers: [{ state: 'rejected' }, { state: 'used' }] });
  await untilPorts(port);
});

test("a site's last server is dropped when its port goes to another app", async () => {
  const { handler, untilPorts } = await start();
  const port = await listen();
  await handler.join(web('web-1', port));
  await untilPorts(port);

  await handler.update('web-1', { ports: `blog:${port}` });

  await untilPorts();
});

test('a node that has missed a stop gets no visitors, until a start reaches it', async () => {
  const inventory: TestInventoryNode[] = [];
  const { handler, untilPorts } = await start({ inventory });
  const port = await listen();
  await handler.join(web('web-1', port));
  await untilPorts(port);

  const stop = { by: 'ada', atMs: 1 };
  inventory.push({ name: 'web-2', services: [{ name: 'shop', condition: 'empty', stop }] });
  await handler.join(testMember({ name: 'web-2', tags: { drain: 'shop' } }));
  await untilPorts();

  inventory.push({ name: 'web-1', services: [{ name: 'shop', condition: 'ready', startedMs: 2 }] });
  await untilPorts(port);
});

test('a node that has not found its cluster keeps the servers on other machines', async () => {
  const { handler, options } = await start();
  await handler.stop();
  // Unlike 127.0.0.2, this address exists on macOS.
  const other = `[::1]:${await listen(undefined, '::1')}`;
  const markers = () => new Markers(options.dir, 'shop');
  await markers().write([other]);
  const port = await listen();

  const tags = { ports: `shop:${port}` };
  const restarted = await TestHandler.start(caddy, { options, tags, hasJoined: () => false });
  onTestFinished(() => restarted.stop());

  await eventually(async () =>
    expect((await markers().read()).sort()).toEqual([`127.0.0.1:${port}`, other]),
  );
});

test('the ninth server gets a slot', async () => {
  const { handler, read } = await start();

  for (let index = 1; index <= 9; index += 1) await handler.join(web(`w${index}`, await listen()));

  await eventually(() => expect(read('sites.caddy')).toContain('pool-shop/9'));
});

test('Caddy is asked once for all pools', async () => {
  const apps = Array.from({ length: 20 }, (_, index) => `app${index}`);
  const sites = Object.fromEntries(
    [...apps, 'shop'].map((app) => [`http://${app}.localhost`, app]),
  );
  const { handler, requests, untilPool } = await start({ sites });
  await handler.join(web('web-1', await listen()));
  await untilPool({ state: 'up', sites: [{ state: 'up' }] });
  requests.length = 0;

  await handler.pools();

  // The plugin's own loop may have asked as well.
  const { length } = requests.filter((request) => request.startsWith(statusHost));
  expect(length).toBeGreaterThan(0);
  expect(length).toBeLessThan(apps.length / 2);
});

test('a requested reading looks at the markers themselves', async () => {
  const { handler, options, untilPool } = await start();
  await handler.join(web('web-1', await listen()));
  await untilPool({ servers: [{ state: 'used' }] });
  const write = vi.spyOn(Markers.prototype, 'write').mockResolvedValue(false);
  onTestFinished(() => write.mockRestore());

  rmSync(join(options.dir, 'pool-shop'), { recursive: true });

  expect((await handler.pools())['caddy-shop']).toMatchObject({ servers: [{ state: 'checking' }] });
});

test.runIf(existsSync('/proc/net/tcp'))(
  'an only, local server is left alone until it stops listening',
  async () => {
    const { handler, requests, untilPool } = await start();
    const connected = vi.fn();
    const server = createServer().on('connection', connected).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    await handler.join(web('web-1', (server.address() as AddressInfo).port));
    await untilPool({ servers: [{ state: 'used' }], sites: [{ state: 'up' }] });
    connected.mockClear();
    requests.length = 0;

    // Caddy gets a request every second.
    await eventually(() => expect(requests.length).toBeGreaterThan(3));
    expect(connected.mock.calls.length).toBeLessThan(2);

    server.close();
    requests.length = 0;
    await eventually(() => expect(requests.length).toBeGreaterThan(1));
    const pool = async () => (await handler.pools())['caddy-shop'];
    await expect.poll(pool, { timeout: 2_000 }).toMatchObject({ servers: [{ state: 'rejected' }] });
  },
);

test("a site is visited at its servers' health path, unless it has a check of its own", async () => {
  const node = (name: string, healthPath: string): TestInventoryNode => ({
    name,
    isAlive: true,
    services: [{ name: 'shop', condition: 'ready', healthPath }],
  });
  const { handler, requests } = await start({
    sites: { 'http://a.localhost': 'shop', 'http://b.localhost': { service: 'shop', check: '/b' } },
    inventory: [node('outsider', '/admin'), node('web-1', '/up')],
  });

  await handler.join(web('web-1', await listen()));

  const visits = () => new Set(requests.filter((request) => !request.startsWith(statusHost)));
  await eventually(() => expect(visits()).toEqual(new Set(['a.localhost/up', 'b.localhost/b'])));
});

test('a reload that has no effect is reported', async () => {
  const { handler, untilPool } = await start({ importsSites: false });

  const message = expect.stringContaining('has not loaded');
  await eventually(() => expect(handler.warnings).toMatchObject([{ name: 'sites', message }]));

  await untilPool({ state: 'down', sites: [{ state: 'unknown' }] });
});

test('a reload that has no effect is not repeated', async () => {
  const { handler, options, read } = await start({ importsSites: false });
  await handler.stop();
  const reload = `echo reload >> ${options.dir}/reloads`;
  const kept = new KeptFiles({ dir: options.dir }, () => {});
  const driven = new Caddy(await optionsSchema.parseAsync({ ...options, reload }), kept);
  const load = () => driven.load(sitesFile([]), new AbortController().signal);

  await expect(load()).rejects.toThrow('has not loaded');
  await expect(load()).rejects.toThrow('has not loaded');

  expect(read('reloads')).toBe('reload\n');
});

test('a silent Caddy is a problem only once that has lasted, and only until it answers', async () => {
  let isRunning = false;
  const startMs = performance.now();
  const { handler } = await start({ isRunning: () => isRunning });
  await handler.join(web('web-1', await listen()));

  await eventually(() => expect(handler.problem).toContain('Caddy does not answer'));
  expect(performance.now() - startMs).toBeGreaterThan(5_000);

  isRunning = true;
  await vi.waitFor(() => expect(handler.problem).toBeUndefined(), { timeout: 7_000 });
});

test('a second entry for the same Caddy is refused', async () => {
  const { options } = await start();

  await expect(TestHandler.start(caddy, { options })).rejects.toThrow('merge their sites');
});

test.each(['*.example.com', 'example.com:8443', 'example.com/shop', 'a.com {', '10.0.0.1'])(
  '%s is not a site',
  async (address) => {
    const parsing = optionsSchema.parseAsync({ sites: { [address]: 'shop' } });
    await expect(parsing).rejects.toThrow('expected a lowercase domain');
  },
);
