// @module-tag ci
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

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
