// @module-tag ci
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, call, tserf } from '../harness/agents.ts';
import { killAll } from '../harness/processes.ts';

/*
 * `tserf operators add`, `remove`, `revoke` and `sign`. Each test continues from the state that the
 * previous one left.
 */

const dir = mkdtempSync(join(tmpdir(), 'tserf-change-operators-'));
const ada = TestKey.make(dir, 'ada');
const bob = TestKey.make(dir, 'bob');
const first = `ada namespaces="*@tserf" ${ada.line}\n`;
const read = (node: string, file = 'operators') => readFileSync(join(dir, node, file), 'utf8');
let a: Agent;
let b: Agent;

function start(node: string, { hasPlugin = true } = {}): Promise<Agent> {
  const root = join(dir, node);
  mkdirSync(root);
  const files = { operators: join(root, 'operators'), revoked_keys: join(root, 'revoked_keys') };
  writeFileSync(files.operators, first);
  writeFileSync(files.revoked_keys, '');
  const handlers = hasPlugin ? [{ use: '@tserf/handlers/config-push', with: { root } }] : [];
  const config = { ...files, trust_domain: 'test', data_dir: join(root, 'data'), handlers };
  writeFileSync(join(root, 'agent.json'), JSON.stringify(config));
  return Agent.start(tserf, { node, flags: [`-config-dir=${root}`] });
}

function operators({ rpc }: Agent, verb: string, ...args: string[]) {
  const path = verb === 'revoke' ? '/revoked_keys' : '/operators';
  const flags = [`-rpc-addr=${rpc}`, `-identity=${ada.path}`, `-path=${path}`];
  return call(tserf, 'operators', verb, ...flags, ...args);
}

beforeAll(async () => {
  [a, b] = await Promise.all([start('a'), start('b')]);
  await a.join(b);
});

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

test('add gives a key exactly the named roles on all nodes, and shows everything that it signs', async () => {
  const { code, stderr } = await operators(a, 'add', '-role=deploy.shop', 'bob', bob.line);

  expect(code, stderr).toBe(0);
  expect(stderr).toMatch(/ada {2}\*@tserf\n.*bob {2}deploy.shop@tserf\n/);
  expect(read('b')).toContain('bob namespaces="deploy.shop@tserf" ssh-ed25519 ');
});

test('a change does not bring back a key that was removed by hand on another node', async () => {
  writeFileSync(join(dir, 'b', 'operators'), first);

  const refused = await operators(a, 'sign');
  expect(refused.code).toBe(1);
  expect(refused.stderr).toMatch(/b would also get: \S+ {2}bob/);

  expect(await operators(b, 'remove', 'bob')).toMatchObject({ code: 0 });
  for (const node of ['a', 'b']) expect(read(node)).not.toContain('bob');
});

test('an admin cannot remove herself or an unknown operator', async () => {
  const own = await operators(a, 'remove', 'ada');
  const unknown = await operators(a, 'remove', 'bob');

  expect(own).toMatchObject({ code: 1, stdout: expect.stringContaining('would lock you out') });
  expect(unknown).toMatchObject({ code: 1, stdout: expect.stringContaining('bob is not in') });
});

test('another member cannot choose the key that is revoked for a name', async () => {
  const signed = read('b');
  writeFileSync(join(dir, 'b', 'operators'), `${first}carol namespaces="exec@tserf" ${bob.line}\n`);

  const { code, stdout } = await operators(a, 'revoke', 'carol');
  writeFileSync(join(dir, 'b', 'operators'), signed);

  expect(code).toBe(1);
  expect(stdout).toContain('carol is not in the operators file of this agent');
});

test('a revocation reaches the other nodes if one fails or lacks the plugin, and exits with 1', async () => {
  writeFileSync(join(dir, 'b', 'revoked_keys'), `# tserf: signed at 2999-01-01T00:00:00Z\n`);
  const failing = await operators(a, 'revoke', `${bob.path}.pub`);

  expect(failing.code).toBe(1);
  expect(failing.stdout).toMatch(/b {2}failed: the file on this node is newer/);
  expect(read('a', 'revoked_keys')).toContain(bob.line.split(' ')[1]);

  await a.join(await start('c', { hasPlugin: false }));
  const missing = await operators(a, 'revoke', '-to=name=a|c', `${bob.path}.pub`);
  expect(missing).toMatchObject({ code: 1, stdout: expect.stringMatching(/c {2}rejected/) });
});
