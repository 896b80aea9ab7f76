import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { invokeCommand } from '@tserf/command/testing';
import { fingerprintOf, readKeyLine } from '@tserf/signing';
import { afterAll, expect, test } from 'vitest';
import { TestKey } from '../../../signing/test/keys.js';
import { command } from '../../src/commands/history.js';

const dir = mkdtempSync(join(tmpdir(), 'tserf-verify-'));
afterAll(() => rmSync(dir, { recursive: true }));
const ada = TestKey.make(dir, 'ada');
const eve = TestKey.make(dir, 'eve');
const operators = join(dir, 'operators');
writeFileSync(operators, `ada namespaces="deploy.shop@tserf" ${ada.line}`);

function signed(text: string) {
  const [command = '', signature] = text.split('\n');
  return { command, signature };
}

const good = {
  node: 'web-1',
  time: '2020-01-01T00:00:00Z',
  action: 'deploy',
  resource: 'shop',
  result: 'accepted',
  signer: 'ada',
  key: fingerprintOf(readKeyLine(ada.line)),
  ...signed(ada.sign({ atMs: Date.UTC(2020), version: '1.0' })),
};

function verify(changes: object, ...args: string[]) {
  const input = Buffer.from(`${JSON.stringify(good)}\n${JSON.stringify({ ...good, ...changes })}`);
  return invokeCommand(command, ['-verify', `-operators=${operators}`, ...args, '-'], { input });
}

test('old commands are valid, and a refusal needs no signature', async () => {
  const { code, stdout } = await verify(
    { result: 'refused', signer: undefined, signature: '' },
    '-format=json',
  );

  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({ ok: true, logs: [{ valid: 1, refused: 1 }] });
});

test.each([
  ['the signature does not match', { command: good.command.replace('1.0', '1.1') }],
  ['is not in the operators file', signed(eve.sign())],
  ['does not have the role', { resource: 'blog', ...signed(ada.sign({ resource: 'blog' })) }],
  ["the signer is 'bob'", { signer: 'bob' }],
  ["the signer is 'eve'", { signer: 'eve', result: 'refused' }],
  ["the action is 'push'", { action: 'push' }],
  ["the resource is '\\x1b'", { resource: '\x1b' }],
  ["for the trust domain 'staging'", signed(ada.sign({ trustDomain: 'staging' }))],
  ['multiple lines', { command: `${good.command}\n${good.signature}\n{}` }],
  ['executed even though it expired', { result: 'tolerated', reason: 'it expired' }],
  ['not a valid audit record', { command: 5 }],
])('reports an invalid record with its line number: %s', async (problem, changes) => {
  const { code, stdout } = await verify(changes, '-trust-domain=test');

  expect(code).toBe(1);
  expect(/^-:2: .*/m.exec(stdout)?.[0]).toContain(problem);
});

test('revoked keys and missing files fail the check, and -since skips records', async () => {
  expect((await verify({}, `-revoked-keys=${ada.path}.pub`)).stdout).toContain('ada is revoked');
  expect((await verify({}, join(dir, 'missing'))).code).toBe(1);
  expect((await verify({ signer: 'bob' }, '-since=1h')).code).toBe(0);
});

test('fails without a file, instead of reporting no invalid records', async () => {
  const { code, stdout, stderr } = await invokeCommand(command, ['-verify']);

  expect(code).toBe(1);
  expect(stdout + stderr).toContain('requires at least one audit log file');
});
