import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Agent, handlerConfig, startAgent } from '@tserf/agent';
import type { CommandEntry } from '@tserf/command/experimental';
import { nonSnakeCaseKeys } from '@tserf/command/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestKey } from '../../signing/test/keys.js';
import { listCommands } from '../src/index.js';
import { run } from './support/terminal.js';

const home = mkdtempSync(join(tmpdir(), 'tserf-json-'));
const key = TestKey.make(home, 'ada');
const operators = join(home, 'operators');
let agent: Agent;

beforeAll(async () => {
  writeFileSync(operators, `ada namespaces="*@tserf" ${key.line}`, { mode: 0o600 });
  agent = await startAgent({
    node: 'one',
    profile: 'local',
    bind: { host: '127.0.0.1', port: 0 },
    rpcAddr: '127.0.0.1:0',
    dataDir: join(home, 'data'),
    operators,
    trustDomain: 'test',
    handlers: [handlerConfig({ on: 'user:greet', script: 'true' })],
  });
});
afterAll(async () => {
  await agent.shutdown();
  rmSync(home, { recursive: true });
});

/** The order matters, because the last command stops the agent. */
const lines = [
  'config show',
  'event -wait greet now',
  'event -to=name=one greet now',
  'event greet now',
  'force-leave nobody',
  'handlers',
  'handlers -all',
  'members',
  'operators',
  'reachability -early',
  'rtt one',
  'simulate -nodes=3 -events=1 -kill=1',
  'status',
  'tags -set=role=web',
  'timeline',
  'token new ci -permissions=read',
  'token temporary',
  'top',
  'version',
  'leave',
];

/** Serf defines these commands' output. */
const asInSerf = ['info', 'query'];

/** These commands need more than a single plain agent, so their own tests cover them. */
const testedElsewhere =
  /^(aws|docker|deploy|push|history|exec|logs|notify|uptime|dashboard|init|join|keys|maintenance|retire|monitor|operators \w+|reload|secret|unit)\b/;

test.each(lines)('tserf %s -format=json prints keys in snake_case', async (line) => {
  const env = { TSERF_RPC_ADDR: `${agent.rpcAddress.host}:${agent.rpcAddress.port}` };

  const { stdout, stderr } = await run([...line.split(' '), '-format=json'], { env });

  expect(stdout, stderr).toMatch(/^[[{]/);
  // The keys of `origins` in `config show` are paths of settings, such as `mdns.interface`.
  const keys = nonSnakeCaseKeys(JSON.parse(stdout));
  expect(keys.filter((path) => !/^origins\.[a-z0-9_.]+$/.test(path))).toEqual([]);
});

test('every command with -format is covered', async () => {
  const names = await withFormatFlag(listCommands());

  const isCovered = (name: string) =>
    asInSerf.includes(name) ||
    testedElsewhere.test(name) ||
    lines.some((line) => line.startsWith(name));
  expect(names).toContain('token new');
  expect(names.filter((name) => !isCovered(name))).toEqual([]);
});

test('a key in camelCase is found at any depth', () => {
  expect(nonSnakeCaseKeys({ for_ms: 1, nodes: [{ beganMs: 2 }] })).toEqual(['nodes.0.beganMs']);
});

async function withFormatFlag(entries: readonly CommandEntry[]): Promise<string[]> {
  const names: string[] = [];
  for (const { name, load } of entries) {
    const { flags, commands = [] } = await load();
    if ('format' in flags) names.push(name);
    names.push(...(await withFormatFlag(commands)).map((word) => `${name} ${word}`));
  }
  return names;
}
