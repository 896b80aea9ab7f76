// @module-tag nightly
// Tests the example plugin package as users would install it: from a tarball, next to a globally
// installed tserf.
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { root } from '../../tools/build/setup.mjs';
import { npm, pack, withDependencies } from '../../tools/release/npm-packages.mjs';
import { Agent, type CommandLine } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, run } from '../harness/processes.ts';

const plugin = 'tserf-example-feature-flags';
const workshop = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-third-party-')));
const modules = join(workshop, 'prefix/lib/node_modules');
const installed: CommandLine = {
  kind: 'tserf',
  command: process.execPath,
  before: [join(modules, 'tserf/bin/tserf.js')],
};
const patiently = { withinMs: 90_000 };
const nodes = ['web-1', 'web-2', 'web-3'];
const ada = TestKey.make(workshop, 'ada');
const onCall = TestKey.make(workshop, 'on-call');
let first: Agent;
let dashboard: string;

const flagFile = (node: string) => join(workshop, node, 'flags/new-checkout.json');
const percents = (names = nodes) =>
  names.map((node) => JSON.parse(readFileSync(flagFile(node), 'utf8')).percent);

function tserf(line: string, key = ada) {
  return run(installed.command, [...installed.before, ...line.split(' ')], {
    TSERF_RPC_ADDR: join(workshop, 'web-1/rpc.sock'),
    TSERF_IDENTITY: key.path,
  });
}

async function json(line: string) {
  return JSON.parse((await tserf(`${line} -format=json`)).stdout);
}

function startAgent(node: string, settings: object): Promise<Agent> {
  const dir = join(workshop, node);
  const options = {
    dir: join(dir, 'flags'),
    service: 'shop',
    health: { command: `! grep -s 100 ${flagFile(node)}`, every: '1s' },
    health_timeout: '2s',
    healthy_for: '1s',
  };
  const config = {
    ...settings,
    data_dir: join(dir, 'data'),
    rpc_socket: join(dir, 'rpc.sock'),
    operators: join(workshop, 'operators'),
    trust_domain: 'test',
    handlers: [{ use: plugin, with: options }],
  };
  mkdirSync(dir);
  writeFileSync(join(dir, 'agent.json'), JSON.stringify(config));
  return Agent.start(installed, { node, flags: [`-config-file=${join(dir, 'agent.json')}`] });
}

beforeAll(async () => {
  const dirs = withDependencies('tserf').map(({ dir }) => dir);
  const tarballs = await pack([...dirs, join(root, 'examples/feature-flags')], workshop);
  const prefix = `--prefix=${join(workshop, 'prefix')}`;
  await npm('install', '--global', '--prefer-offline', prefix, ...tarballs.values());
  const operators = [
    `ada namespaces="flag.*@tserf" ${ada.line}`,
    `on-call namespaces="kill-flag.*@tserf" ${onCall.line}`,
  ];
  writeFileSync(join(workshop, 'operators'), operators.join('\n'));

  dashboard = `127.0.0.1:${await freePort()}`;
  first = await startAgent('web-1', { http_addr: dashboard });
  for (const node of nodes.slice(1)) await startAgent(node, { start_join: [first.gossip] });
  await eventually(async () => expect((await json('members')).members).toHaveLength(3), patiently);
});

afterAll(async () => {
  await killAll();
  rmSync(workshop, { recursive: true, force: true });
});

test('the package has no dependencies, and its command has help and completion', async () => {
  expect(readdirSync(join(modules, plugin))).not.toContain('node_modules');
  expect((await tserf('-h')).stderr).toMatch(/flag +Rolls out feature flags/);
  expect((await tserf('flag kill -h')).stderr).toContain('-identity');
  const completion = await run(installed.command, [...installed.before, 'completion', 'bash'], {
    TSERF_WORDS: 'flag\nk',
  });
  expect(completion.stdout).toContain('kill');
});

test('a flag is rolled out to three agents, and only by an operator with its role', async () => {
  const refused = await tserf('flag new-checkout 10', onCall);
  const accepted = await tserf('flag new-checkout 25');

  expect(refused.stdout + refused.stderr).toContain(
    'does not have the role flag.new-checkout@tserf',
  );
  expect(refused.code).toBe(1);
  expect(accepted.code, accepted.stdout + accepted.stderr).toBe(0);
  expect(percents()).toEqual([25, 25, 25]);
  expect((await tserf('flag status')).code).toBe(0);
});

test('a change that fails its health check is rolled back', async () => {
  const { code, stdout } = await tserf('flag new-checkout 100');

  expect(stdout).toContain('failed on 1 node; no other node has changed');
  expect(code).toBe(1);
  expect(percents()).toEqual([25, 25, 25]);
});

test('rollback restores the previous version, and history lists every rollout', async () => {
  await tserf('flag new-checkout 50');
  expect(percents()).toEqual([50, 50, 50]);

  expect((await tserf('flag rollback new-checkout 25%')).code).toBe(0);

  expect(percents()).toEqual([25, 25, 25]);
  expect((await tserf('history')).stdout).toMatch(/25%.*\n.*100%.*\n.*50%.*\n.*rollback/);
});

test('a node that joins later reconciles', async () => {
  await startAgent('web-4', { start_join: [first.gossip] });

  await eventually(() => expect(percents(['web-4'])).toEqual([25]), patiently);
  await eventually(async () => expect((await tserf('flag status')).code).toBe(0), patiently);
});

test("the plugin's own command needs its own role, and runs only on its targets", async () => {
  const refused = await tserf('flag kill new-checkout');
  expect(refused.stdout).toContain('does not have the role kill-flag.new-checkout@tserf');
  expect(refused.code).toBe(1);
  expect(percents()).toEqual([25, 25, 25]);

  const { code, stdout } = await tserf(
    'flag kill -to name=web-2 -format=json new-checkout',
    onCall,
  );

  expect(JSON.parse(stdout)).toEqual([
    { node: 'web-2', status: 'ok', output: { previous_percent: 25 } },
  ]);
  expect(code).toBe(0);
  expect(percents()).toEqual([25, 0, 25]);
  expect((await tserf('flag status')).stdout).toContain('set to 0% outside a rollout');
});

test("the dashboard shows the rollout kind, and another node's timeline entry", async () => {
  const read = async (path: string) => (await fetch(`http://${dashboard}/api/${path}`)).text();

  await eventually(async () => expect(await read('state')).toContain('new-checkout'), patiently);
  await eventually(
    async () => expect(await read('history')).toContain('Killed the flag'),
    patiently,
  );
});

test("a failing service check sets the node's down tag, and reports the reason", async () => {
  writeFileSync(flagFile('web-3'), '{');

  await eventually(
    async () => expect((await tserf('members -tag down=flag-store')).stdout).toContain('web-3'),
    patiently,
  );
  expect((await tserf('uptime')).stdout).toContain('is not a valid flag');
});
