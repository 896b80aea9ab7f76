// @module-tag nightly
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { inEveryThread } from '../harness/preloads.ts';
import { killAll } from '../harness/processes.ts';

const patiently = { withinMs: 90_000 };
let dir: string;
let gossipPorts: Map<string, number>;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-status-'));
  gossipPorts = new Map();
});

afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

/**
 * Starts an agent and joins it to all earlier ones. A restarted agent keeps its address and data.
 */
async function start(node: string, config: object = {}, environment = {}): Promise<Agent> {
  const seeds = [...gossipPorts].flatMap(([name, port]) =>
    name === node ? [] : `127.0.0.1:${port}`,
  );
  const gossipPort = gossipPorts.get(node) ?? (await freePort());
  gossipPorts.set(node, gossipPort);
  const file = join(dir, `${node}.json`);
  const common = { data_dir: join(dir, 'data'), retry_join: seeds, retry_interval: '1s' };
  writeFileSync(file, JSON.stringify({ ...common, ...config }));
  return Agent.start(tserf, { node, gossipPort, flags: [`-config-file=${file}`], environment });
}

/** Returns the configuration for a service that is healthy while a file exists. */
function checking(service: string, file = dir): object {
  const checks = { [service]: { command: `test -e ${file}`, every: '1s', timeout: '60s' } };
  return { handlers: [{ use: '@tserf/handlers/uptime', with: { checks } }] };
}

const run = (agent: Agent, ...args: string[]) => call(tserf, ...args, `-rpc-addr=${agent.rpc}`);

async function shows(agent: Agent, text: RegExp, code: number): Promise<void> {
  const expected = { stdout: expect.stringMatching(text), code };
  await eventually(
    async () => expect(await run(agent, 'status')).toMatchObject(expected),
    patiently,
  );
}

/** Stops an agent the way systemd does at shutdown. */
async function shutDown(agent: Agent): Promise<void> {
  agent.process.signal('SIGINT');
  await agent.process.exited;
}

test('a node that shuts down counts as missing until it is removed, unless it left or is ephemeral', async () => {
  const http = `127.0.0.1:${await freePort()}`;
  const monitorConfig = { shutdown_grace: '1s', http_addr: http };
  const monitor = await start('monitor', monitorConfig);
  const [web1, web2, web3] = await Promise.all([
    start('web-1', checking('notes')),
    start('web-2', checking('notes')),
    start('web-3', checking('notes'), { TSERF_EPHEMERAL: 'true' }),
  ]);
  await shows(monitor, /^notes is up.\n\nnotes {2}3\/3 serving\n$/, 0);

  await Promise.all([web2.leave(), shutDown(web3)]);
  await shows(monitor, /^notes is up.\n\nnotes {2}1\/1 serving\n$/, 0);

  await shutDown(web1);
  await shows(monitor, /^notes is down.*web-1 +shut down .* overdue .*tserf retire web-1\n$/s, 2);
  expect(await run(monitor, 'uptime')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/web-1 +notes +down .* the node has shut down/),
  });
  const metrics = await (await fetch(`http://${http}/metrics`)).text();
  expect(metrics).toContain('tserf_cluster_service_state{service="notes",state="outage"} 1');
  expect(metrics).toContain('tserf_cluster_nodes_overdue 1');

  await shutDown(monitor);
  const restarted = await start('monitor', monitorConfig);
  await shows(restarted, /^notes is down.*web-1 +shut down/s, 2);
  const latecomer = await start('late');
  await shows(latecomer, /^notes is down.*web-1 +shut down/s, 2);

  await run(latecomer, 'force-leave', 'web-1');
  await shows(restarted, /^All 2 nodes are up.\n\nNo services/, 0);
});

test('after a boot, a service is drained and starting until it is healthy, and a read-only client can see that', async () => {
  const healthy = join(dir, 'healthy');
  const created = await call(tserf, 'token', 'new', 'reader', '-format=json');
  const { token, entry } = JSON.parse(created.stdout);
  const web = await start('web-1', {
    ...checking('notes', healthy),
    startup_grace: '1h',
    tokens: [entry],
  });
  const read = (...args: string[]) => run(web, ...args, `-rpc-auth=${token}`);

  await eventually(
    async () => expect((await read('status')).stdout).toMatch(/^notes is starting/),
    patiently,
  );
  expect((await read('members')).stdout).toMatch(/alive +drain=notes\n/);

  writeFileSync(healthy, '');
  await eventually(async () => expect(await read('status')).toMatchObject({ code: 0 }), patiently);
  expect(web.process.stdout).not.toContain('notes is down');
});

test('an app shows its version and running rollout, and pushed files are not services', async () => {
  const mayFinish = join(dir, 'may-finish');
  const release = join(dir, 'release');
  mkdirSync(release);
  writeFileSync(join(release, 'index.html'), 'hello');
  const checked = { health: 'true', healthy_for: '1ms' };
  const after = `until test -e ${mayFinish}; do sleep 0.1; done`;
  const notes = { ...checked, dir: join(dir, 'notes'), after };
  const files = [
    { ...checked, path: '/env', service: 'notes' },
    { ...checked, path: '/web.yaml' },
  ];
  const web = await start('web-1', {
    handlers: [
      { use: '@tserf/handlers/deploy', with: { unsigned: true, apps: { notes } } },
      { use: '@tserf/handlers/config-push', with: { unsigned: true, root: dir, files } },
    ],
  });
  await shows(web, /notes +0\/1 serving +not deployed/, 0);

  const deploying = run(web, 'deploy', 'notes', '1.7', release);
  await eventually(
    async () => expect((await run(web, 'status')).stdout).toContain('Running: "deploy notes 1.7"'),
    patiently,
  );
  writeFileSync(mayFinish, '');
  expect(await deploying).toMatchObject({ code: 0 });
  for (const { path } of files) {
    const pushed = await run(web, 'push', join(release, 'index.html'), `-path=${path}`);
    expect(pushed).toMatchObject({ code: 0 });
  }

  await shows(web, /^notes is up.\n\nnotes {2}1\.7 {2}1\/1 serving\n$/, 0);
  const rows: { service: string }[] = JSON.parse((await run(web, 'uptime', '-format=json')).stdout);
  expect(new Set(rows.map(({ service }) => service))).toEqual(new Set(['notes']));
});

test('agents without plugins send no queries and keep no inventory', async () => {
  const one = await start('a');
  const other = await start('b');
  await eventually(
    async () => expect(await one.statuses()).toEqual({ a: 'alive', b: 'alive' }),
    patiently,
  );

  await shutDown(other);

  await eventually(
    async () => expect(await one.statuses()).toMatchObject({ b: 'left' }),
    patiently,
  );
  expect((await run(one, 'info')).stdout).toContain('query_time = 1\n');
  expect(await one.leave()).toBe(0);
  expect(readdirSync(dir, { recursive: true }).join()).not.toContain('.inventory');
});

test('force-leave -missing removes the nodes that no member list has anymore, for good', async () => {
  const first = await start('web-1', checking('notes'));
  const ghosts = await Promise.all(
    ['a', 'b'].map((name) => start(`ghost-${name}`, checking(name))),
  );
  await shows(first, /(1\/1 serving.*){3}/s, 0);
  await Promise.all(ghosts.map(shutDown));
  await shutDown(first);
  const web1 = await start('web-1', checking('notes'));
  const web2 = await start('web-2', checking('notes'));
  await eventually(
    async () => expect((await run(web2, 'status')).stdout).toContain('ghost-b'),
    patiently,
  );
  expect((await run(web2, 'members')).stdout).not.toContain('ghost');

  expect(await run(web2, 'force-leave', '-missing')).toMatchObject({
    stdout: 'Removed 2 nodes\n',
    code: 0,
  });

  const healthy = /^notes is up.\n\nnotes {2}2\/2 serving\n$/;
  await shows(web1, healthy, 0);
  await shutDown(web1);
  await shows(await start('web-1', checking('notes')), healthy, 0);
});

test("a node's failed reload and failing schedule show on other nodes until they are fixed", async () => {
  const works = join(dir, 'works');
  const socket = join(dir, 'rpc.sock');
  const config = join(dir, 'web-1.json');
  const { entry } = JSON.parse((await call(tserf, 'token', 'new', 'ci', '-format=json')).stdout);
  const monitor = await start('monitor', checking('notes'));
  const handlers = [{ name: 'backup', script: `test -e ${works}`, every: '1s' }];
  await start('web-1', { handlers, rpc_socket: socket, tokens: [entry] });
  const reloadLikeSystemd = () => call(tserf, 'reload', `-rpc-addr=${socket}`);
  const valid = readFileSync(config);

  writeFileSync(config, '{ "log_level": 7 }');
  expect(await reloadLikeSystemd()).toMatchObject({ code: 1 });
  await shows(monitor, /web-1: handler.backup: .* keep failing.*\nweb-1: reload: .*web-1.json/, 1);

  writeFileSync(config, valid);
  writeFileSync(works, '');
  expect(await reloadLikeSystemd()).toMatchObject({ code: 0 });
  await shows(monitor, /^notes is up/, 0);
});

test('a dead service is down although the tags are full', async () => {
  const monitor = await start('monitor');
  const tags = { big: 'x'.repeat(495) };
  await start('web-1', { ...checking('notes', join(dir, 'missing')), tags, startup_grace: '0s' });

  await shows(monitor, /^notes is down.*web-1: tags: its tags are full/s, 2);
  expect((await run(monitor, 'members')).stdout).toContain('down=*');
});

test('the services of an agent that hangs are unknown', async () => {
  const plugin = join(dir, 'blocking.mjs');
  const released = join(dir, 'released');
  writeFileSync(
    plugin,
    `import { execSync } from 'node:child_process';
    export default {
      name: 'blocking',
      setup: ({ services }) => services.watch('notes', () => true),
      onUser: () => void execSync('until test -e ${released}; do sleep 0.2; done'),
    };`,
  );
  const monitor = await start('monitor');
  await start('web-1', { handlers: [{ use: plugin, on: 'user' }] });
  await shows(monitor, /^notes is up/, 0);

  await call(tserf, 'event', `-rpc-addr=${monitor.rpc}`, 'block');
  await shows(monitor, /^notes is in an unknown state.*its agent hangs/s, 1);

  writeFileSync(released, '');
  await shows(monitor, /^notes is up/, 0);
});

test('only the node with the wrong clock is blamed', async () => {
  const preload = join(dir, 'clock.cjs');
  writeFileSync(preload, 'const { now } = Date; Date.now = () => now() + 40 * 86_400_000;');
  const web = await start('web-1', checking('notes'));
  await start('web-2');
  await start('web-3', {}, { NODE_OPTIONS: inEveryThread(preload) });

  await shows(web, /^web-3 has a warning.*its clock is 40 days ahead of web-1, web-2/s, 1);
});
