// @module-tag ci
// @module-tag needs/serf
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { keyringQuery } from '@tserf/agent';
import { Client } from '@tserf/client';
import { Cluster } from '@tserf/core';
import { Ajv } from 'ajv';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll, run } from '../harness/processes.ts';

/* Agents with different roles share one file. */

const patiently = { withinMs: 90_000 };
let dir: string;
let agents: Agent[];

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-fleet-'));
  agents = [];
});
afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

function write(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text);
}

function configure(handlers: string): void {
  write('fleet.yaml', `data_dir: ${dir}/data\nstartup_grace: 0s\nhandlers:${handlers}`);
}

async function start(node: string, ...flags: string[]): Promise<Agent> {
  const seeds = agents.slice(0, 1).map(({ gossip }) => `-join=${gossip}`);
  const file = `-config-file=${dir}/fleet.yaml`;
  const agent = await Agent.start(tserf, { node, flags: [file, ...seeds, ...flags] });
  agents.push(agent);
  return agent;
}

const on = (agent: Agent, command: string, ...args: string[]) =>
  call(tserf, command, `-rpc-addr=${agent.rpc}`, ...args);

/** Each service with its numbers of serving and expected nodes. */
async function servicesOf(agent: Agent): Promise<Record<string, string>> {
  const { services } = JSON.parse((await on(agent, 'status', '-format=json')).stdout);
  const rows = services.map(({ name, serving, total }: never) => [name, `${serving}/${total}`]);
  return Object.fromEntries(rows);
}

async function statesOf(agent: Agent): Promise<Record<string, string>> {
  const { handlers } = JSON.parse((await on(agent, 'handlers', '-format=json')).stdout);
  return Object.fromEntries(handlers.map(({ name, state }: never) => [name, state]));
}

const check = (where: string, name: string, command = 'true') => `
  - use: "@tserf/handlers/uptime"
    where: ${where}
    with: { checks: { ${name}: { command: "${command}", every: 1s } } }`;

test('each role has only its own checks, and gets others when its tags change', async () => {
  const onlyOnDb = `test -e ${dir}/has-postgres`;
  const entries = check('{ role: web }', 'shop') + check('{ role: db }', 'postgres', onlyOnDb);
  configure(entries + check('{ zone: east }', 'shop'));
  const web = await start('web-1', '-tag=role=web');
  const worker = await start('worker-1', '-tag=role=worker');
  const expectServices = (services: object) =>
    eventually(async () => expect(await servicesOf(web)).toEqual(services), patiently);

  await expectServices({ shop: '1/1' });
  expect(await on(web, 'status')).toMatchObject({ code: 0 });
  expect(await statesOf(worker)).toEqual({ uptime: 'inactive' });

  write('has-postgres', '');
  expect(await on(worker, 'tags', '-set=role=db', '-set=zone=east')).toMatchObject({ code: 0 });
  await expectServices({ shop: '2/2', postgres: '1/1' });

  const refused = await on(worker, 'tags', '-set=role=web');
  expect(refused.code).toBe(1);
  expect(refused.stdout + refused.stderr).toContain("checks.shop' is defined twice");
  configure(entries + check('{ zone: east }', 'postgres'));
  const reload = await on(worker, 'reload');
  expect(reload.code).toBe(1);
  expect(reload.stdout + reload.stderr).toContain("checks.postgres' is defined twice");
  expect(await servicesOf(web)).toEqual({ shop: '2/2', postgres: '1/1' });

  await on(worker, 'tags', '-delete=role', '-delete=zone');
  await expectServices({ shop: '1/1' });
  expect(await on(worker, 'reload')).toMatchObject({ code: 0 });
  await eventually(async () => expect((await on(web, 'status')).code).toBe(0), patiently);
});

test('a tag from a file selects a plugin, and one that tserf sets only filters its events', async () => {
  const log = (text: string) => `appendFileSync('${dir}/log', ${text} + '\\n')`;
  write('tags.json', '{ "role": "web" }');
  write(
    'note.mjs',
    `import { appendFileSync } from 'node:fs';
    export default { name: 'note', setup() {
      ${log("'setup'")};
      return { onUser: ({ name }) => ${log('name')}, stop: () => ${log("'stop'")} };
    }, on: ['user'] };`,
  );
  configure('\n  - { use: ./note.mjs, where: { role: web, drain: "" } }');
  const web = await start('web-1', `-tags-file=${dir}/tags.json`);

  await on(web, 'tags', '-set=drain=true');
  await on(web, 'event', 'while-drained');
  await on(web, 'tags', '-delete=drain');
  await on(web, 'event', '-wait', 'afterward');

  expect(readFileSync(join(dir, 'log'), 'utf8')).toBe('setup\nafterward\n');
});

test('a plugin that cannot be loaded fails alone, and leaves its events to others', async () => {
  const source = `export default { name: 'bill', onUser(_, { log }) { log.info('billed'); } };`;
  write('bill.mjs', source);
  configure(`${check('{}', 'shop')}\n  - { use: ./bill.mjs, name: bill, single: true }`);
  const healthy = await start('b');
  write('bill.mjs', `import './missing.mjs';\n${source}`);
  // Each of these would be the owner.
  const broken = await start('a');
  await start('c');

  expect(await statesOf(broken)).toEqual({ uptime: 'idle', bill: 'setup failed' });
  await eventually(async () => {
    const { code, stdout } = await on(healthy, 'status');
    expect([code, stdout]).toEqual([1, expect.stringMatching(/cannot load '.\/bill.mjs'/)]);
  }, patiently);
  await on(broken, 'event', 'invoice');
  await healthy.process.printed(/billed/, patiently.withinMs);
  expect(await on(broken, 'reload')).toMatchObject({ code: 1 });
  expect(await call(tserf, 'config', 'check', `${dir}/fleet.yaml`)).toMatchObject({ code: 1 });
});

test('commands neither wait for a service or a Serf agent, nor excuse a silent agent', async () => {
  const ada = TestKey.make(dir, 'ada');
  write('operators', `ada namespaces="*@tserf" ${ada.line}\n`);
  configure(`${check('{}', 'shop')}
  - use: "@tserf/handlers/exec"
  - { script: "true", on: "user:ping" }
  - use: "@tserf/handlers/deploy"
    where: { name: web-1 }
    with: { apps: { site: { dir: ${dir}/served } } }
operators: ${dir}/operators
trust_domain: test`);
  const web = await start('web-1');
  const other = await start('web-2');
  await Agent.start(serfUnderTest(), { node: 'old', flags: [`-join=${web.gossip}`] });
  await using service = await Cluster.start({
    node: 'api',
    bind: '127.0.0.1:0',
    join: [web.gossip],
  });
  await eventually(async () => {
    expect(service.members).toHaveLength(4);
    expect((await on(web, 'members')).stdout.match(/alive/g)).toHaveLength(4);
    expect(await servicesOf(web)).toMatchObject({ shop: '2/2' });
  }, patiently);
  const leftOut = 'Leaving out 2 members without a tserf agent: api, old\n';

  const exec = await on(web, 'exec', `-identity=${ada.path}`, '-stdin=none', 'true');
  const event = await on(web, 'event', '-wait', 'ping');
  const handlers = await on(web, 'handlers', '-all');
  const none = await on(web, 'exec', '-format=json', '-to=name=api', 'true');
  await using client = await Client.connect({ address: web.rpc });
  // Waiting for them would outlast the test.
  const replies = await Array.fromAsync(client.ask(keyringQuery, {}, { timeoutMs: 3_600_000 }));

  expect(exec).toMatchObject({ code: 0, stderr: expect.stringContaining(leftOut) });
  expect(exec.stderr).toContain('Succeeded on 2 of 2 nodes');
  expect(event).toMatchObject({ code: 0, stderr: leftOut });
  expect(handlers.stdout).toContain('api: not a tserf agent\nold: not a tserf agent\n');
  expect(none).toMatchObject({ code: 1, stdout: '' });
  expect(none.stderr).toContain('no selected member has a tserf agent: api');
  expect(
    Object.fromEntries(replies.map((each) => [each.from, 'code' in each && each.code])),
  ).toEqual({ 'web-1': false, 'web-2': false, api: 'NO_PLUGIN', old: 'NO_PLUGIN' });

  const paused = await on(web, 'maintenance', `-identity=${ada.path}`, '-for=1m', 'web-2');
  expect(paused, paused.stdout).toMatchObject({ code: 0 });
  expect(paused.stdout).not.toMatch(/\b(api|old)\b/);
  write('site/index.html', 'site');
  const deployed = await on(web, 'deploy', `-identity=${ada.path}`, 'site', '1', `${dir}/site`);
  expect(deployed, deployed.stdout).toMatchObject({ code: 0 });
  expect(deployed.stdout + deployed.stderr).not.toMatch(/\b(api|old)\b/);

  other.freeze();
  const silent = await on(web, 'event', '-wait', 'ping');
  other.thaw();
  expect([silent.code, silent.stdout]).toEqual([1, expect.stringContaining('web-2: no result')]);
});

test('a plugin that is upgraded on disk awaits a restart, and never mixes its versions', async () => {
  const install = (version: string) => {
    write('node_modules/acme/package.json', JSON.stringify({ name: 'acme', version }));
    write('node_modules/acme/job.js', `exports.version = () => '${version}';`);
  };
  install('1.0.0');
  // This is what tsc makes of a plugin in a CommonJS project.
  write(
    'node_modules/acme/index.js',
    `Object.defineProperty(exports, '__esModule', { value: true });
    const { defineHandler, runJob, z } = require('@tserf/agent/plugin');
    const job = require('node:url').pathToFileURL(__dirname + '/job.js');
    exports.default = defineHandler({
      name: 'acme',
      options: z.strictObject({ size: z.int().optional() }),
      async onUser({ name }, { signal, log }) {
        if (name === 'hang') for (;;);
        log.info('job ' + await runJob(job, 'version', {}, { signal }));
      },
    });`,
  );
  configure(`
  - { use: acme, on: "user:run" }
  - { use: acme, name: threaded, thread: true, timeout: 1s, on: "user:hang" }`);
  const web = await start('web-1');
  expect(await on(web, 'event', '-wait', 'run')).toMatchObject({ code: 0 });
  await web.process.printed(/job 1.0.0/);

  install('2.0.0');

  const reason = 'acme 1.0.0 is running, but 2.0.0 is installed now (restart the agent)';
  expect((await on(web, 'event', '-wait', 'run')).stdout).toContain(reason);
  expect((await on(web, 'handlers', '-all')).stdout).toMatch(
    /^web-1 +acme .* version 1.0.0 \(awaits a restart: 2.0.0 is installed\)/m,
  );
  await on(web, 'event', 'hang');
  await eventually(async () => {
    const { handlers } = JSON.parse((await on(web, 'handlers', '-format=json')).stdout);
    expect(handlers[1]).toMatchObject({ problem: reason, pending_version: '2.0.0' });
  }, patiently);

  const { stdout } = await call(tserf, 'config', 'schema', `${dir}/fleet.yaml`);
  const isValid = new Ajv({ strict: false }).compile(JSON.parse(stdout));
  const withSize = (size: unknown) => isValid({ handlers: [{ use: 'acme', with: { size } }] });
  expect([withSize(1), withSize('big')]).toEqual([true, false]);
});

test('a job runs from its TypeScript source, and ps shows the arguments of the agent', async () => {
  write('double.mts', 'export const double = (input: number) => 2 * input;');
  write(
    'note.mjs',
    `import { runJob } from '@tserf/agent/plugin';
    export default { name: 'note', async setup({ log, signal }) {
      log.info(String(await runJob(new URL('./double.mjs', import.meta.url), 'double', 2121, { signal })));
    } };`,
  );
  configure('\n  - use: ./note.mjs');

  const web = await start('web-1');

  await web.process.printed(/note: 4242/);
  const pid = String(web.process.child.pid);
  const { stdout } = await run('ps', ['-ww', '-o', 'comm=,args=', '-p', pid]);
  expect(stdout).toMatch(/^tserf +tserf agent .*-node=web-1/);
});

test('the timeline explains a night, without a dashboard and after all agents have restarted', async () => {
  const ada = TestKey.make(dir, 'ada');
  write('operators', `ada namespaces="*@tserf" ${ada.line}\n`);
  write('is-up', '');
  const token = JSON.parse(
    (await call(tserf, 'token', 'new', '-permissions=read', '-format=json', 'viewer')).stdout,
  );
  configure(`${check('{ role: db }', 'postgres', `cat ${dir}/is-up`)}
  - use: "@tserf/handlers/exec"
operators: ${dir}/operators
trust_domain: test
tokens: [${JSON.stringify(token.entry)}]`);
  let web = await start('web-1');
  let db = await start('db-1', '-tag=role=db');
  const told = (...flags: string[]) => on(web, 'timeline', '-since=1h', ...flags);
  const tells = (pattern: RegExp) =>
    eventually(async () => expect((await told()).stdout).toMatch(pattern), patiently);
  await eventually(
    async () => expect(await servicesOf(web)).toEqual({ postgres: '1/1' }),
    patiently,
  );

  rmSync(join(dir, 'is-up'));
  await tells(/The outage of postgres began: down on db-1/);
  await tells(/postgres went down on db-1: .*No such file/);
  write('is-up', '');
  await tells(/The outage of postgres ended after \d+s/);
  const exec = await on(web, 'exec', `-identity=${ada.path}`, '-stdin=none', 'echo hunter2');
  expect(exec).toMatchObject({ code: 0 });
  await eventually(() => {
    expect(readFileSync(join(dir, 'data/db-1/plugin-timeline.jsonl'), 'utf8')).toContain('echo');
  }, patiently);
  await db.kill();
  await tells(
    /db-1 failed\n.*The outage of postgres began: offline on db-1|offline on db-1\n.*db-1 failed/s,
  );
  web.process.signal('SIGTERM');
  await web.process.exited;
  agents = [];
  web = await start('web-1');
  db = await start('db-1', '-tag=role=db');

  await tells(/exec: 'echo' succeeded \(db-1 and web-1\), by ada\n/);
  // The outage has outlasted the agent that recorded its beginning.
  await tells(/offline on db-1.*web-1 started.*The outage of postgres ended/s);
  const all = await told();
  expect(all.stdout).toMatch(/went down on db-1.*is up again on db-1.*db-1 failed.*web-1 started/s);
  expect(all.stdout).not.toContain('hunter2');
  const forWeb = JSON.parse((await told('-node=web-1', '-format=json')).stdout);
  expect(new Set(forWeb.flatMap(({ nodes }: never) => nodes))).toEqual(new Set(['web-1']));
  const forViewer = await told(`-rpc-auth=${token.token}`);
  expect(forViewer.stdout).toContain('postgres went down on db-1');
  expect(forViewer.stdout).not.toContain('No such file');

  db.freeze();
  const partial = await told();
  db.thaw();
  expect(partial).toMatchObject({
    code: 1,
    stderr: 'Entries may be missing: no response from db-1\n',
  });
});

test('the timeline says so if it cannot read or understand a record', async () => {
  const entry = { id: '1', at: Date.now(), kind: 'node', type: 'new-kind', nodes: [], facts: {} };
  write('data/web-1/node-timeline.jsonl', JSON.stringify(entry));
  mkdirSync(join(dir, 'data/web-1/plugin-timeline.jsonl'));
  configure(check('{}', 'shop'));
  const web = await start('web-1');

  const damaged = await on(web, 'timeline');
  rmSync(join(dir, 'data/web-1/plugin-timeline.jsonl'), { recursive: true });
  const repaired = await on(web, 'timeline');

  expect(damaged).toMatchObject({ code: 1, stdout: expect.stringContaining('web-1 started') });
  expect(damaged.stderr).toContain('cannot read its records');
  expect(repaired.stderr).toBe('Entries may be missing: some need a newer version of tserf\n');
});

test("another role's secret and plugin code stay away from a node, until it takes that role", async () => {
  write(
    'side.mjs',
    `import { isMainThread } from 'node:worker_threads';
    if (isMainThread) console.log('side effect');
    export default { name: 'side', onUser() {} };`,
  );
  const secret = `\${file:${dir}/password}`;
  configure(`${check('{ role: db }', 'postgres', secret)}
  - { use: ./side.mjs, where: { role: other } }
  - { use: "@tserf/handlers/deploy", where: { role: app }, with: { unsigned: true } }`);
  const web = await start('web-1', '-tag=role=web');

  const refused = await on(web, 'tags', '-set=role=db');
  const timeline = await on(web, 'timeline');

  expect(refused).toMatchObject({ code: 1, stdout: expect.stringContaining('cannot be resolved') });
  expect(web.process.stdout).not.toContain('side effect');
  expect(timeline).toMatchObject({ code: 1, stderr: expect.stringContaining('runs deploy') });
  expect(await on(web, 'timeline', '-node=web1')).toMatchObject({ code: 1 });
  write('password', 'true');
  await on(web, 'reload');
  expect(await on(web, 'tags', '-set=role=db')).toMatchObject({ code: 0 });
});
