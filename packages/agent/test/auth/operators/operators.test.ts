import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type AuditRecord, Operators, type SigningPolicy } from '@tserf/signing';
import { afterAll, expect, test, vi } from 'vitest';
import { TestKey } from '../../../../signing/test/keys.js';
import { AuditLog } from '../../../src/auth/operators/audit-log.js';
import { ReplayLog } from '../../../src/auth/operators/replay-log.js';
import { fuzz, signedEvents } from './fuzz.js';

const root = mkdtempSync(join(tmpdir(), 'tserf-operators-'));
afterAll(() => rmSync(root, { recursive: true }));
const ada = TestKey.make(root, 'ada');
const hour = 3_600_000;

async function startNode(
  signatures: SigningPolicy['signatures'] = 'require',
  dir = mkdtempSync(`${root}/`),
) {
  const files = { operators: join(dir, 'operators'), revokedKeys: join(dir, 'revoked') };
  writeFileSync(files.operators, `ada namespaces="*@tserf" ${ada.line}`);
  writeFileSync(files.revokedKeys, '');
  const path = join(dir, 'audit');
  const syslog = { write: vi.fn() };
  const operators = new Operators({
    policy: () => ({ trustDomain: 'test', signatures, files }),
    self: () => ({ name: 'web-1', tags: { role: 'web' } }),
    used: await ReplayLog.open(join(dir, 'used')),
    audit: new AuditLog({ path, node: 'web-1', log: () => {}, syslog }),
  });
  return {
    dir,
    files,
    syslog,
    refusal: async (text: string, isStrict = false) =>
      (await operators.accept(text, { action: 'deploy', resource: 'shop', isStrict })).refusal,
    records: (): AuditRecord[] =>
      readFileSync(path, 'utf8')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
  };
}

test.for([
  [{ trustDomain: 'staging' }, "for the trust domain 'staging', but this node is in 'test'"],
  [{ resource: 'blog' }, 'for a different action or resource'],
  [{ to: { role: 'db' } }, 'role=web does not match db'],
  [{ to: { role: '(' } }, 'invalid pattern'],
  [{ atMs: Date.now() + hour }, 'in the future (check the clocks'],
  [{ atMs: Date.now() - hour }, 'ago (check the clocks'],
  [{ atMs: Date.now() - hour, expiresMs: Date.now() + hour }, 'expired'],
] as const)('a signed command is refused: $1', async ([fields, reason]) => {
  expect(await (await startNode()).refusal(ada.sign(fields))).toContain(reason);
});

test('a command that is backdated to when its certificate was valid is refused', async () => {
  const { dir, files, refusal } = await startNode();
  const authority = TestKey.make(dir, 'authority');
  writeFileSync(files.operators, `* cert-authority,namespaces="*@tserf" ${authority.line}`);
  const bob = authority.certify(TestKey.make(dir, 'bob'), '-n bob -V -1h:-1m');

  expect(await refusal(bob.sign({ atMs: Date.now() - 120_000 }))).toContain(
    'the certificate of bob expired',
  );
});

test('no command is accepted twice, whether concurrently or after a restart', async () => {
  const node = await startNode();
  const commands = [1, 2, 3, 4, 5].map((ms) => ada.sign({ atMs: Date.now() + ms }));
  const used = 'the command has already been used';

  for (const command of commands)
    expect(await Promise.all([node.refusal(command), node.refusal(command)])).toEqual([
      undefined,
      used,
    ]);

  const restarted = await startNode('require', node.dir);
  for (const command of commands) expect(await restarted.refusal(`${command}\nmore`)).toBe(used);
});

test('an evicted command counts as used, but no signer can crowd out the commands of others', async () => {
  const used = await ReplayLog.open(join(root, 'used'), 4);
  const nowMs = Date.now();
  const add = (ms: number, signer: string) => used.add(nowMs + ms, '{}', signer);

  for (const ms of [1, 2, 3, 4, 5]) expect(await add(ms - hour, 'ada')).toBeUndefined();
  for (const ms of [1, 5]) expect(await add(ms - hour, 'renamed')).toContain('already been used');
  for (const ms of [1, 2, 3, 4]) await add(ms, 'thief');

  expect(await add(5, 'thief')).toContain('thief has sent 2 signed commands');
  expect(await add(0, 'ada')).toBeUndefined();
});

test('a forged command cannot inject control characters into the audit log', async () => {
  const { refusal, records, dir } = await startNode();

  await refusal('\x1b[2J\x9b2J');

  expect(readFileSync(join(dir, 'audit'), 'utf8')).toMatch(/^[ -~]+\n$/);
  expect(records()).toMatchObject([{ command: '\x1b[2J\x9b2J' }]);
});

test('a padded signature is refused', async () => {
  expect(await (await startNode()).refusal(`${ada.sign()}!!!`)).toContain('not signed');
});

test('file changes apply without a reload, and untrusted files allow nothing', async () => {
  const { files, refusal } = await startNode();
  const refuses = (reason: string) =>
    vi.waitFor(async () => expect(await refusal(ada.sign())).toContain(reason), 20_000);
  expect(await refusal(ada.sign())).toBeUndefined();

  writeFileSync(files.revokedKeys, ada.line);
  await refuses('the key of ada is revoked');
  rmSync(files.revokedKeys);
  await refuses(`cannot read ${files.revokedKeys}`);
  chmodSync(files.operators, 0o666);
  await refuses('is world-writable');
});

test("with 'signatures: log', the audit log and syslog say what would be refused", async () => {
  const { refusal, records, syslog } = await startNode('log');

  expect(await refusal('{}')).toBeUndefined();
  expect(await refusal('{}', true)).toBe('the command is not signed');

  expect(records()).toMatchObject([
    { node: 'web-1', result: 'tolerated', reason: 'the command is not signed' },
    { result: 'refused' },
  ]);
  expect(syslog.write.mock.calls[0]?.[0].text).toBe(`audit: ${JSON.stringify(records()[0])}`);
});

test('a flood of forged commands neither fills the audit log nor keeps a real one out of it', async () => {
  const { refusal, records } = await startNode();
  const command = ada.sign();

  for (let count = 0; count < 100; count += 1) await refusal(`${count}`.padEnd(30_000, 'x'));
  await refusal(command);

  const last = records().at(-1);
  expect(JSON.stringify(records()).length).toBeLessThan(20_000);
  expect(last).toMatchObject({ result: 'accepted', signer: 'ada', skipped: 80 });
  expect(`${last?.command}\n${last?.signature}`).toBe(command);
});

test('no corrupted command reaches a handler', async () => {
  const refusals = await fuzz(signedEvents, 5_000);

  expect(refusals.get('the signature does not match the command')).toBeGreaterThan(100);
});

test('the first audit record after a power failure starts on a new line', async () => {
  const { dir, refusal } = await startNode();
  writeFileSync(join(dir, 'audit'), '{"time":\0\0\0');

  await refusal('unsigned');

  const [, record = ''] = readFileSync(join(dir, 'audit'), 'utf8').split('\n');
  expect(JSON.parse(record)).toMatchObject({ result: 'refused' });
});

test.for(['require', 'log'] as const)(
  "a command that requires an unknown field is refused with 'signatures: %s'",
  async (signatures) => {
    const node = await startNode(signatures);

    const refusal = await node.refusal(ada.sign({ delayMs: 5, requires: ['delayMs'] }));

    expect(refusal).toContain("does not support 'delayMs'");
    expect(node.records()).toMatchObject([{ result: 'refused', reason: refusal }]);
  },
);
