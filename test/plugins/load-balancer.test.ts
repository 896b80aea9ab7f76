// @module-tag ci
// @module-tag needs/haproxy
// @module-tag needs/nginx
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestHandler, testMember } from '@tserf/agent/testing';
import loadBalancer from '@tserf/handlers/load-balancer';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { Agent, recentOutput, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running } from '../harness/processes.ts';
import { get, Traffic } from '../harness/traffic.ts';

const fixture = new URL('./fixtures/back-end.mjs', import.meta.url).pathname;
const generous = { withinMs: 60_000 };

let baseDir: string;
let balancer: Agent;
let haproxy: Running;
let nginx: Running;
const ports = { haproxy: 0, nginx: 0 };

beforeAll(async () => {
  baseDir = mkdtempSync(join(tmpdir(), 'tserf-balancer-'));
  ports.haproxy = await freePort();
  ports.nginx = await freePort();
  writeFileSync(join(baseDir, 'haproxy.cfg'), haproxyConfig());
  writeFileSync(join(baseDir, 'nginx.conf'), nginxConfig());
  writeFileSync(join(baseDir, 'upstream.conf'), 'upstream web { server 127.0.0.1:1 down; }\n');
  writeFileSync(join(baseDir, 'agent.yaml'), agentConfig());
  haproxy = startHaproxy();
  nginx = new Running('nginx', ['-p', baseDir, '-c', 'nginx.conf']);
  balancer = await Agent.start(tserf, {
    node: 'balancer',
    flags: ['-profile=local', `-config-file=${join(baseDir, 'agent.yaml')}`],
  });
});

afterAll(async () => {
  // nginx's workers exit with their master only on SIGTERM.
  nginx?.signal('SIGTERM');
  await nginx?.exited;
  await killAll();
  rmSync(baseDir, { recursive: true, force: true });
});

test('no request fails when backends join and leave, or after one has crashed', async () => {
  const backEnds = await Promise.all(['web-1', 'web-2', 'web-3'].map(startBackEnd));
  await balancersUse('3 servers (web-1, web-2, web-3)');
  const traffic = [new Traffic(ports.haproxy), new Traffic(ports.nginx)];
  // An nginx reload continues after the command has exited.
  await eventually(
    () => {
      const seen = traffic.map(({ failures, served }) => [failures, Object.keys(served).length]);
      for (const each of traffic) each.reset();
      expect(seen).toEqual([
        [[], 3],
        [[], 3],
      ]);
    },
    { ...generous, everyMs: 500 },
  );

  backEnds.push(await startBackEnd('web-4'));
  await balancersUse('4 servers (web-1, web-2, web-3, web-4)');

  // Send more requests than there are backends, so that the departing backend receives some of
  // them.
  const slow = Object.values(ports).flatMap((port) =>
    Array.from({ length: 12 }, () => get(port, '/slow')),
  );
  backEnds[0]?.signal('SIGTERM');
  await balancersUse('3 servers (web-2, web-3, web-4)');
  await backEnds[0]?.exited;
  expect(await Promise.all(slow)).toContain('web-1');
  expect(traffic.flatMap(({ failures }) => failures)).toEqual([]);

  // A request that a server has seen is not repeated, because it may be what has crashed it.
  for (const port of Object.values(ports)) await expect(get(port, '/drop')).rejects.toThrow('502');

  await backEnds[1]?.kill();
  await balancersUse('2 servers (web-3, web-4)');
  for (const each of traffic) each.reset();
  await sleep(1_000);
  await eventually(() => {
    for (const { served } of traffic)
      expect(Object.keys(served).sort()).toEqual(['web-3', 'web-4']);
  }, generous);
  await Promise.all(traffic.map((each) => each.stop()));
  expect(traffic.flatMap(({ failures }) => failures)).toEqual([]);
  expect(backEnds.flatMap(({ stdout }) => stdout.match(/dropped/g) ?? [])).toHaveLength(2);
});

test('a reload of HAProxy loses no request, no server, and no state that an operator has set', async () => {
  const [, drained] = / (\w+) 127\.0\.0\.1 2 4 /.exec(await ask('show servers state web')) ?? [];
  await ask(`set server web/${drained} state drain`);
  // The agent detects the change and writes HAProxy's state file.
  await eventually(() => {
    const saved = readFileSync(join(baseDir, 'web.state'), 'utf8');
    expect(saved).toMatch(new RegExp(`${drained} 127\\.0\\.0\\.1 2 12 `));
  }, generous);
  const traffic = new Traffic(ports.haproxy);

  const old = haproxy;
  haproxy = startHaproxy('-x', socket(), '-sf', String(old.pid));
  await old.exited;
  await sleep(2_000);
  await traffic.stop();

  expect(traffic.failures).toEqual([]);
  expect(Object.keys(traffic.served)).toHaveLength(1);
});

test("HAProxy's servers and their states are restored after a restart without a state file", async () => {
  // HAProxy dies during one of the agent's requests, and stays down for several more.
  haproxy.signal('SIGSTOP');
  await sleep(1_500);
  await haproxy.kill();
  await balancer.process.printed(/Problem with plugin 'load-balancer': haproxy: cannot reach/);
  await sleep(3_000);
  rmSync(join(baseDir, 'web.state'));

  haproxy = startHaproxy();

  await eventually(async () => expect(await get(ports.haproxy)).toMatch(/^web-/), generous);
  await balancer.process.printed(/Problem with plugin 'load-balancer' resolved: haproxy/);
  // The problem is logged again only if its cause changes.
  const logged = balancer.process.stdout.match(/Problem with plugin 'load-balancer'.*/g) ?? [];
  expect(logged.filter((line, index) => line === logged[index - 1])).toEqual([]);
  // One server was set to drain earlier.
  expect(await ask('show servers state web')).toMatch(/ 127\.0\.0\.1 \d 12 /);
});

test('HAProxy health-checks its servers, and skips one that is down although its member is alive', async () => {
  const backEnd = await startBackEnd('web-5');
  await eventually(async () => expect(await get(ports.haproxy)).toBe('web-5'), generous);

  backEnd.signal('SIGUSR2');

  await eventually(
    async () => expect(await ask('show servers state web')).toMatch(/ 127\.0\.0\.1 0 4 /),
    generous,
  );
  expect(await get(ports.haproxy)).not.toBe('web-5');
});

test('with the configuration of the HAProxy guide, a reload of HAProxy loses no request', async () => {
  const port = await freePort();
  const dir = mkdtempSync(join(baseDir, 'guide-'));
  const fileOfGuide = (name: string) => {
    const pattern = new RegExp(`/${name} <<'END'\n(.*?)^END$`, 'ms');
    const [content = ''] = blocksOf('docs/guides/haproxy-and-nginx.md').flatMap(
      ({ text }) => pattern.exec(text)?.[1] ?? [],
    );
    return content.replaceAll(/\/run\/haproxy|\/var\/lib\/tserf/g, dir);
  };
  const config = fileOfGuide('haproxy.cfg').replace('bind :80', `bind 127.0.0.1:${port}`);
  writeFileSync(join(dir, 'haproxy.cfg'), config);
  const master = new Running('haproxy', ['-W', '-db', '-f', join(dir, 'haproxy.cfg')]);
  onTestFinished(async () => {
    master.signal('SIGTERM');
    await master.exited;
  });
  const server = createServer((_, response) => response.end('web')).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const entry = parse(fileOfGuide('balancer.yaml')).handlers.find(
    ({ use }: { use: string }) => use === '@tserf/handlers/load-balancer',
  );
  const options = { ...entry.with, port: (server.address() as AddressInfo).port };
  const plugin = await TestHandler.start(loadBalancer, { options });
  await plugin.join(testMember({ name: 'web', address: '127.0.0.1', tags: { role: 'web' } }));
  await eventually(() => expect(plugin.log).toContain('INFO haproxy: 1 server (web)'), generous);
  // Stop the plugin. Otherwise, it would re-add the server within a second, which would hide most
  // of the lost requests.
  await plugin.stop();
  const traffic = new Traffic(port);

  master.signal('SIGUSR2');
  await master.printed(/Former worker .*exited/);

  await expect(get(port)).resolves.toBe('web');
  await traffic.stop();
  expect(traffic.failures).toEqual([]);
});

test('a node that has not found its cluster leaves the servers of others in HAProxy', async () => {
  const dir = mkdtempSync(join(baseDir, 'unjoined-'));
  const config = haproxyConfig().replaceAll(baseDir, dir);
  writeFileSync(join(dir, 'cfg'), config.replace(`:${ports.haproxy}`, `:${await freePort()}`));
  const own = new Running('haproxy', ['-db', '-f', join(dir, 'cfg')]);
  onTestFinished(() => own.kill());
  const tags = { role: 'web' };
  const haproxy = { socket: join(dir, 'haproxy.sock'), backend: 'web' };
  const server = createServer((_, response) => response.end()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const options = { select: tags, port: (server.address() as AddressInfo).port, haproxy };
  async function serversAfter(given: object): Promise<number> {
    const plugin = await TestHandler.start(loadBalancer, { options, ...given });
    await eventually(() => expect(plugin.log.join()).toMatch(/haproxy: \d server/), generous);
    await plugin.stop();
    return Number(/haproxy: (\d) server/.exec(plugin.log.join())?.[1]);
  }
  const members = [testMember({ name: 'other', address: '127.0.0.2', tags })];

  expect(await serversAfter({ members })).toBe(1);
  expect(await serversAfter({ tags, hasJoined: () => false })).toBe(2);
  expect(await serversAfter({ tags })).toBe(1);
});

test('nginx is not reloaded for every weight change, but immediately for a drain', async () => {
  const port = await freePort();
  const dir = mkdtempSync(join(baseDir, 'weights-'));
  const upstream = () => readFileSync(join(dir, 'upstream.conf'), 'utf8');
  const config = nginxConfig().replace(`:${ports.nginx}`, `:${port}`);
  writeFileSync(join(dir, 'nginx.conf'), config.replace('stderr', 'stderr notice'));
  writeFileSync(join(dir, 'upstream.conf'), 'upstream web { server 127.0.0.1:1 down; }\n');
  const command = ['-p', dir, '-c', 'nginx.conf'];
  const master = new Running('nginx', command);
  onTestFinished(async () => {
    master.signal('SIGTERM');
    await master.exited;
  });
  await master.printed(/start worker process/);
  const reloads = () => master.stderr.match(/SIGHUP.*reconfiguring/g)?.length;
  const file = join(dir, 'upstream.conf');
  const reload = `nginx ${command.join(' ')} -s reload`;
  const nginx = { upstream: 'web', file, validate: 'true', reload };
  const options = { select: { role: 'web' }, port: 80, weight: 'weight', nginx };
  const plugin = await TestHandler.start(loadBalancer, { options });
  const web = (number: number) =>
    testMember({ name: `web-${number}`, address: `10.0.0.${number}`, tags: { role: 'web' } });
  await Promise.all([plugin.join(web(1)), plugin.join(web(2))]);
  await eventually(() => expect(reloads()).toBe(1), generous);

  for (const weight of ['2', '3', '4']) {
    await plugin.update('web-1', { role: 'web', weight });
    // Wait for longer than the debounce period.
    await sleep(500);
  }
  await plugin.update('web-2', { role: 'web', drain: 'true' });

  await eventually(() => expect(plugin.log).toContain('INFO nginx: 1 server (web-1)'), {
    withinMs: 20_000,
  });
  await plugin.stop();
  await eventually(() => expect(reloads()).toBe(2), { withinMs: 10_000 });
  expect(upstream()).toContain('weight=4');
});

test('a reload that nginx ignores is reported, and repeated until it works', async () => {
  const config = join(baseDir, 'nginx.conf');
  // The test of the configuration passes even if a port is taken.
  writeFileSync(config, nginxConfig().replace('listen', `listen ${balancer.rpc}; listen`));

  await startBackEnd('web-late');
  await balancer.process.printed(/nginx has not reloaded/);

  writeFileSync(config, nginxConfig());
  await balancer.process.printed(/nginx: \d+ servers? \(.*web-late/);
});

/** Waits until the agent has told HAProxy and nginx to use these servers. */
async function balancersUse(servers: string): Promise<void> {
  await eventually(() => {
    for (const name of ['haproxy', 'nginx']) {
      const lines = balancer.process.stdout
        .split('\n')
        .filter((line) => line.includes(` ${name}: `));
      expect(lines.at(-1), recentOutput([balancer])).toContain(servers);
    }
  }, generous);
}

async function startBackEnd(name: string): Promise<Running> {
  const port = await freePort();
  const backEnd = new Running(process.execPath, [fixture, name, String(port), balancer.gossip]);
  await backEnd.printed(/serving/);
  return backEnd;
}

function startHaproxy(...flags: readonly string[]): Running {
  return new Running('haproxy', ['-db', '-f', join(baseDir, 'haproxy.cfg'), ...flags]);
}

/** Sends a command to HAProxy, as an operator would. */
async function ask(command: string): Promise<string> {
  const connection = connect(socket());
  connection.write(`${command}\n`);
  return text(connection);
}

function socket(): string {
  return join(baseDir, 'haproxy.sock');
}

/** Returns the example's configuration, with this test's ports and paths. */
function haproxyConfig(): string {
  return readFileSync(join(root, 'examples/load-balancer/haproxy.cfg'), 'utf8')
    .replace('10.0.0.5:8000', `127.0.0.1:${ports.haproxy}`)
    .replace('/run/haproxy/admin.sock', socket())
    .replace('/var/lib/tserf', baseDir);
}

function nginxConfig(): string {
  const site = readFileSync(join(root, 'examples/load-balancer/nginx.conf'), 'utf8');
  return `
daemon off;
pid nginx.pid;
error_log stderr;
events {}
http {
  access_log off;
  include upstream.conf;
  ${site.replace('10.0.0.6:8000', `127.0.0.1:${ports.nginx}`)}
}
`;
}

function agentConfig(): string {
  return `
handlers:
  - use: "@tserf/handlers/load-balancer"
    with:
      select: { role: web }
      port: http
      haproxy: { socket: ${socket()}, backend: web, state: ${baseDir}/web.state }
      nginx:
        upstream: web
        file: ${baseDir}/upstream.conf
        pid: ${baseDir}/nginx.pid
        validate: nginx -p ${baseDir} -c nginx.conf -t
        reload: nginx -p ${baseDir} -c nginx.conf -s reload
`;
}
