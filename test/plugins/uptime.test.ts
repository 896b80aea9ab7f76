// @module-tag ci
// @module-tag needs/bind
// @module-tag needs/haproxy
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { Haproxy } from '../harness/haproxy.ts';
import { freePort } from '../harness/ports.ts';
import { run } from '../harness/processes.ts';
import { generous, Site } from '../harness/site.ts';
import { Traffic } from '../harness/traffic.ts';

const site = new Site();
const haproxy = new Haproxy(site.dir, { service: 'web' });
const servers: Server[] = [];

afterAll(async () => {
  servers.forEach(end);
  await site.tearDown();
});

test("the load balancer, DNS and operators are notified when a node's service dies and when it recovers", async () => {
  const messages: string[] = [];
  const chat = await serve(0, async (request, response) => {
    messages.push(((await json(request)) as { text: string }).text);
    response.end();
  });
  const webhook = { url: `http://127.0.0.1:${(chat.address() as AddressInfo).port}/` };
  const dns = await freePort();
  // Disable HAProxy's own health checks and retries.
  await haproxy.start((config) =>
    config.replace('option redispatch 1', 'retries 0').replace(/default-server check.*/, ''),
  );
  const followers = [
    haproxy.plugin,
    { use: '@tserf/handlers/dns', with: { zone: 'test', port: dns, port_tag: 'http' } },
    { use: '@tserf/handlers/notify', with: { webhook, group_wait: '1s' } },
  ];
  const nodes = ['web-1', 'web-2', 'web-3'];
  const startWeb = async (name: string) =>
    serve((await site.ports(name)).shop, (_request, response) => response.end(name));
  const [, web2] = await Promise.all(nodes.map(startWeb));
  const startAgent = async (name: string) => {
    const web = { http: `http://127.0.0.1:${(await site.ports(name)).shop}/`, every: '1s' };
    const uptime = { use: '@tserf/handlers/uptime', with: { checks: { web } } };
    await site.start([name], { handlers: [uptime, ...(name === 'web-1' ? followers : [])] });
  };
  await Promise.all(nodes.map(startAgent));
  const use = async (...expected: string[]) => {
    const query = ['@127.0.0.1', '-p', `${dns}`, '+short', '_web._tcp.test', 'SRV'];
    await eventually(
      async () => {
        expect((await run('dig', query)).stdout.match(/web-\d/g)?.sort()).toEqual(expected);
        const lines = site.agent('web-1').process.stdout.match(/haproxy: .*servers.*/g);
        expect(lines?.at(-1)).toContain(`(${expected.join(', ')})`);
      },
      { withinMs: 20_000 },
    );
  };
  await use(...nodes);

  end(web2);
  await use('web-1', 'web-3');
  const traffic = new Traffic(haproxy.port);
  await eventually(
    () =>
      expect(messages).toEqual(['[test] web: 2 of 3 serving; down on web-2 (connection refused)']),
    generous,
  );
  const seen = await site.run('web-1', 'uptime');
  expect(seen.code).toBe(1);
  expect(
    (seen.result as { service: string }[]).filter(({ service }) => service === 'web'),
  ).toMatchObject([
    { node: 'web-2', state: 'down' },
    { node: 'web-1', state: 'up' },
    { node: 'web-3', state: 'up' },
  ]);

  await startWeb('web-2');
  await use(...nodes);
  await eventually(
    () => expect(messages.slice(1)).toEqual(['[test] web: 3 of 3 serving; up again on web-2']),
    generous,
  );
  traffic.served = {};
  await sleep(500);
  await traffic.stop();
  expect(traffic.failures, site.report()).toEqual([]);
  expect(Object.keys(traffic.served).sort()).toEqual(nodes);
});

async function serve(port: number, listener: RequestListener): Promise<Server> {
  const server = createServer(listener);
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  return server;
}

function end(server: Server | undefined): void {
  server?.close();
  server?.closeAllConnections();
}
