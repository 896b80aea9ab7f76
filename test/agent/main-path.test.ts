import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, call, recentOutput, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { allSee, statuses } from '../harness/mixed.ts';
import { killAll } from '../harness/processes.ts';

/* Two real agents start from YAML, with a plugin of their own and the built-in ones. */

const nodes = ['web-1', 'web-2'] as const;
const dir = mkdtempSync(join(tmpdir(), 'tserf-main-path-'));
const ada = TestKey.make(dir, 'ada');
const signed = `-identity=${ada.path}`;

const plugin = `import { defineHandler, z } from '@tserf/agent/plugin';
export default defineHandler({
  name: 'greeter',
  options: z.strictObject({ greeting: z.string() }),
  setup: ({ options, log }) => ({
    onUser: ({ text }) => log.info(options.greeting + ', ' + text),
    onQuery: ({ text }) => options.greeting + ', ' + text,
  }),
});`;

const configuration = (node: string) => `
data_dir: ${dir}/${node}/data
operators: ${dir}/operators
trust_domain: test
handlers:
  - use: ../greeter.mjs
    on: [user:greet, query:greet]
    with: { greeting: Hello from ${node} }
  - use: "@tserf/handlers/deploy"
    with:
      apps:
        shop: { dir: ${dir}/${node}/shop, after: grep -v broken page, drain: 0s }
  - use: "@tserf/handlers/config-push"
    with: { root: ${dir}/${node}, files: [{ path: /motd }] }
`;

let agents: [Agent, Agent];

beforeAll(async () => {
  write('operators', `ada namespaces="*@tserf" ${ada.line}\n`);
  write('greeter.mjs', plugin);
  agents = await Promise.all([startAgent('web-1'), startAgent('web-2')]);
  await agents[0].join(agents[1]);
  await allSee(agents, statuses(agents, 'alive'));
});

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

test('an event reaches the plugin on every node', async () => {
  await command(['event', '-coalesce=false', 'greet', 'Ada']);

  for (const { node, process } of agents)
    await eventually(() => expect(process.stdout).toContain(`Hello from ${node}, Ada`), {
      withinMs: 60_000,
    });
});

test('a query is answered by the plugin on every node', async () => {
  const output = await command(['query', '-timeout=60s', '-early', 'greet', 'Bob']);

  for (const node of nodes) expect(output).toContain(`'${node}': Hello from ${node}, Bob`);
});

test('a deploy installs a release on every node, and a broken one is rolled back', async () => {
  await command(['deploy', signed, 'shop', '1', dirname(write('release/page', 'open'))]);
  expect(onEachNode('shop/current/page')).toEqual(['open', 'open']);

  const broken = dirname(write('release/page', 'broken'));
  expect(await command(['deploy', signed, 'shop', '2', broken], 1)).toContain('rolled back to 1');
  expect(onEachNode('shop/current/page')).toEqual(['open', 'open']);
});

test('a push writes a file on every node', async () => {
  await command(['push', signed, '-path=/motd', write('motd', 'welcome')]);

  expect(onEachNode('motd')).toEqual(['welcome', 'welcome']);
});

function startAgent(node: string): Promise<Agent> {
  const path = write(`${node}/agent.yaml`, configuration(node));
  return Agent.start(tserf, { node, flags: [`-config-file=${path}`] });
}

/** Runs a command through the first agent, checks its exit code, and resolves to its output. */
async function command([name = '', ...args]: readonly string[], exitCode = 0): Promise<string> {
  const { code, stdout, stderr } = await call(tserf, name, `-rpc-addr=${agents[0].rpc}`, ...args);
  expect(code, stdout + stderr + recentOutput(agents)).toBe(exitCode);
  return stdout + stderr;
}

function write(name: string, text: string): string {
  const path = join(dir, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

function onEachNode(path: string): string[] {
  return nodes.map((node) => readFileSync(join(dir, node, path), 'utf8'));
}
