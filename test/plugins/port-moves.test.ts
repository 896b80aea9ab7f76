// @module-tag ci
// @module-tag needs/haproxy
// @module-tag needs/nginx
// Pools follow a member to another port. See docs/internals/protocol/pools.md, "Ports".

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { TestHandler, testMember } from '@tserf/agent/testing';
import loadBalancer from '@tserf/handlers/load-balancer';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { Haproxy } from '../harness/haproxy.ts';
import { freePort } from '../harness/ports.ts';
import { Running } from '../harness/processes.ts';
import { get, Traffic } from '../harness/traffic.ts';

const soon = <T>(check: () => T | Promise<T>) =>
  eventually(check, { withinMs: 20_000, everyMs: 10 });

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-port-moves-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
});

describe.each([
  ['HAProxy', () => startHaproxy()],
  ['nginx', startNginx],
])('%s', (_, startBalancer) => {
  test('loses no request, and sends none to the old port once it has confirmed the new one', async () => {
    const balancer = await startBalancer();
    const { blue, green, moveTo } = await startPool(balancer);
    const request = { method: 'POST', agent: balancer.agent };
    const traffic = new Traffic(balancer.port, { request });
    await soon(() => expect(traffic.served['blue']).toBeGreaterThan(5));

    for (const next of [green, blue, green, blue]) {
      await moveTo(next.port);
      const answers = Array.from({ length: 12 }, () => get(balancer.port, '/', request));
      expect(new Set(await Promise.all(answers))).toEqual(new Set([next.name, 'other']));
    }

    await traffic.stop();
    expect(traffic.failures).toEqual([]);
  });

  test('stays on the old port if it cannot connect to the new one', async () => {
    const balancer = await startBalancer();
    const { blue, publish, reports } = await startPool(balancer);

    await publish(await freePort());

    await reports({ address: { port: blue.port }, reason: expect.stringContaining('firewall') });
    expect(await answersOf(balancer)).toEqual(new Set(['blue', 'other']));
  });
});

test('HAProxy checks the new port, and goes back at once after it has rejected it', async () => {
  const balancer = await startHaproxy();
  const { blue, green, moveTo, reports } = await startPool(balancer);
  await moveTo(green.port);
  green.status = 500;
  await reports({ state: 'rejected' });

  expect(await moveTo(blue.port)).not.toMatchObject({ state: 'rejected' });

  expect(await answersOf(balancer)).toEqual(new Set(['blue', 'other']));
});

test("the new port and an operator's drain survive a restart of HAProxy without the agent", async () => {
  const balancer = await startHaproxy();
  const { plugin, green, moveTo, reports } = await startPool(balancer);
  await askHaproxy('set server web/web1 state drain');
  await moveTo(green.port);
  await reports({ state: 'excluded' });
  await soon(() =>
    expect(readFileSync(join(dir, 'web.state'), 'utf8')).toContain(` ${green.port} `),
  );
  await plugin.stop();

  await balancer.restart();

  await soon(async () => expect(await answersOf(balancer)).toEqual(new Set(['other'])));
  await askHaproxy('set server web/web1 state ready');
  await soon(async () => expect(await answersOf(balancer)).toEqual(new Set(['green', 'other'])));
});

test('HAProxy without a free slot takes a new port, but does not invite a move', async () => {
  const balancer = await startHaproxy({ slots: 2 });
  const { green, publish, reports } = await startPool(balancer);

  await publish(green.port);

  const server = await reports({
    address: { port: green.port },
    reason: 'its server-template has no free slot',
  });
  expect(server).not.toHaveProperty('followsPort');
  expect(await answersOf(balancer)).toEqual(new Set(['green', 'other']));
});

test('nginx confirms the way back after it has refused a move', async () => {
  const { plugin, blue, green, publish, moveTo } = await startPool(await startNginx());
  writeFileSync(join(dir, 'nginx.conf'), 'typo;');

  await publish(green.port);

  const nginx = { state: 'unknown', reason: expect.stringContaining('typo') };
  await soon(async () => expect(await plugin.pools()).toMatchObject({ nginx }));
  await moveTo(blue.port);
});

/** Starts a pool of two members. The first one is on `blue`, and can move to `green`. */
async function startPool({ options }: { readonly options: object }) {
  const [blue, green, other] = await Promise.all([serve('blue'), serve('green'), serve('other')]);
  const members = [blue, other].map(({ port }, index) =>
    testMember({ name: `web-${index + 1}`, address: '127.0.0.1', tags: { ports: `shop:${port}` } }),
  );
  const plugin = await TestHandler.start(loadBalancer, {
    options: { service: 'shop', ...options },
    members,
  });
  onTestFinished(() => plugin.stop());
  const publish = (port: number) => plugin.update('web-1', { ports: `shop:${port}` });
  const reports = (server: object) =>
    soon(async () => {
      const [pool] = Object.values(await plugin.pools());
      expect(pool, JSON.stringify(pool)).toMatchObject({ servers: [server, { state: 'used' }] });
      return pool?.state === 'up' ? pool.servers[0] : undefined;
    });
  const moveTo = async (port: number) => {
    await publish(port);
    return reports({ address: { port }, followsPort: true });
  };
  await reports({ state: 'used' });
  return { plugin, blue, green, publish, reports, moveTo };
}

/** Answers a POST slowly, so that connections are busy during a move. */
async function serve(name: string) {
  const app = { name, status: 200, port: 0 };
  const server = createServer(({ method }, response) => {
    setTimeout(() => response.writeHead(app.status).end(name), method === 'POST' ? 70 : 0);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  app.port = (server.address() as AddressInfo).port;
  return app;
}

async function answersOf({ port }: { readonly port: number }): Promise<Set<string>> {
  return new Set(await Promise.all(Array.from({ length: 8 }, () => get(port))));
}

async function startHaproxy({ slots = 20 } = {}) {
  const haproxy = new Haproxy(dir);
  const restart = async () => {
    await haproxy.kill();
    await haproxy.start(
      (config) =>
        `${config.replace('web 20', `web ${slots}`)}  option httpchk\n  timeout check 5s\n`,
    );
    await soon(() => haproxy.ports());
  };
  onTestFinished(() => haproxy.kill());
  await restart();
  const options = {
    haproxy: { socket: join(dir, 'haproxy.sock'), backend: 'web', state: join(dir, 'web.state') },
  };
  return { port: haproxy.port, options, agent: new Agent({ keepAlive: true }), restart };
}

function askHaproxy(command: string): Promise<string> {
  const socket = connect(join(dir, 'haproxy.sock'));
  socket.write(`${command}\n`);
  return text(socket);
}

async function startNginx() {
  const port = await freePort();
  const file = join(dir, 'servers');
  writeFileSync(file, 'server 127.0.0.1:1 down;');
  writeFileSync(
    join(dir, 'nginx.conf'),
    `daemon off; pid nginx.pid; error_log stderr notice; events {}
     http {
       access_log off;
       upstream web { include servers; keepalive 8; }
       proxy_http_version 1.1; proxy_set_header Connection ""; proxy_next_upstream off;
       server { listen 127.0.0.1:${port}; location / { proxy_pass http://web; } }
     }`,
  );
  const master = new Running('nginx', ['-p', dir, '-c', 'nginx.conf']);
  onTestFinished(async () => {
    master.signal('SIGTERM');
    await master.exited;
  });
  await master.printed(/start worker process \d/);
  const command = `nginx -p ${dir} -c nginx.conf`;
  const nginx = {
    file,
    pid: join(dir, 'nginx.pid'),
    validate: `${command} -t`,
    reload: `${command} -s reload`,
  };
  // A reload closes the visitors' idle connections, so they don't keep any.
  return { port, options: { nginx }, agent: new Agent({ keepAlive: false }) };
}
