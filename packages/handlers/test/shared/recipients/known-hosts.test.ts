import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rememberServer } from '@tserf/command/ssh';
import { recordIo } from '@tserf/command/testing';
import { keyStatement, signAsHost } from '@tserf/handlers/shared/secrets';
import { afterAll, beforeEach, expect, test } from 'vitest';
import { TestKey } from '../../../../signing/test/keys.js';
import { chooseRecipients } from '../../../src/shared/recipients/choose-recipients.js';
import { checkHost } from '../../../src/shared/recipients/known-hosts.js';

const dir = mkdtempSync(join(tmpdir(), 'tserf-hosts-'));
afterAll(() => rmSync(dir, { recursive: true }));

function hostKey(machine: string, type = 'ed25519'): TestKey {
  const keys = join(dir, machine, 'etc/ssh');
  mkdirSync(keys, { recursive: true });
  return TestKey.make(keys, `ssh_host_${type}_key`, `-t ${type}`);
}

const db = hostKey('db');
const dbEcdsa = hostKey('db', 'ecdsa');
const web = hostKey('web');
const authority = TestKey.make(dir, 'ca');
const stranger = TestKey.make(dir, 'stranger');
const claim = { cluster: 'prod', node: 'db-1', key: 'age1db' };
const signed = (machine: string, changes = {}) =>
  signAsHost(keyStatement({ ...claim, ...changes }), join(dir, machine));
const proof = await signed('db');

// Wrap ssh to pass it a configuration file, because it does not look for its files in $HOME.
const config = join(dir, 'config');
const file = join(dir, 'known_hosts');
const ssh = `#!/bin/sh\nPATH=\${PATH#*:} exec ssh -F ${config} "$@"`;
writeFileSync(join(dir, 'ssh'), ssh, { mode: 0o755 });
const env = { PATH: `${dir}:${process.env['PATH']}`, XDG_CONFIG_HOME: dir };
const configure = (text: string) => writeFileSync(config, `UserKnownHostsFile ${file}\n${text}`);
const know = (...lines: readonly string[]) => writeFileSync(file, `${lines.join('\n')}\n`);
const check = async (parts: readonly string[], changes = {}) =>
  (await checkHost({ ...claim, proof: parts, ...changes }, undefined, { env })).isSigned;

beforeEach(() => {
  configure('');
  rmSync(join(dir, 'tserf'), { recursive: true, force: true });
  know(`db-1 ${db.line}`, `web-1 ${web.line}`);
});

test("a key can be proven by any of the host's known keys, including hashed entries", async () => {
  expect(await check(proof)).toBe(true);
  know(`db-1 ${dbEcdsa.line}`);
  execFileSync('ssh-keygen', ['-H', '-f', file], { stdio: 'pipe' });
  expect(await check(proof)).toBe(true);
});

test('a host is looked up the same way as in ssh', async () => {
  know(`[10.0.0.7]:2222 ${db.line}`, `alias ${web.line}`);
  expect(await check(proof)).toBeUndefined();
  configure('Host db-1\nHostName 10.0.0.7\nPort 2222');
  expect(await check(proof)).toBe(true);
  configure('Host db-1\nHostName 10.0.0.7\nPort 2222\nHostKeyAlias alias');
  expect(await check(proof)).toBe(false);
});

test('a node that ssh does not know by name is looked up where it was set up, per cluster', async () => {
  const known = [`[10.0.0.7]:2222 ${db.line}`, `10.0.0.8 ${web.line}`];
  know(...known);
  rememberServer(env, { cluster: 'test', node: 'db-1', address: 'ssh://10.0.0.8' });
  rememberServer(env, { cluster: 'prod', node: 'web-1', address: 'ssh://10.0.0.8' });
  expect(await check(await signed('web'))).toBeUndefined();

  rememberServer(env, { cluster: 'prod', node: 'db-1', address: 'ssh://root@10.0.0.7:2222' });
  expect(await check(proof)).toBe(true);
  expect(await check(await signed('web'))).toBe(false);

  know(...known, `@revoked * ${db.line}`);
  expect(await check(proof)).toBe(false);
});

test('a server that was set up under the name of a known host cannot sign for it', async () => {
  rememberServer(env, { cluster: 'prod', node: 'db-1', address: 'ssh://web-1' });
  expect(await check(await signed('web'))).toBe(false);
});

test('a signature from another machine, or for another node, cluster or key, is invalid', async () => {
  expect(await check(await signed('web'))).toBe(false);
  for (const other of [{ node: 'db-2' }, { cluster: 'test' }, { key: 'age1other' }])
    expect(await check(await signed('db', other))).toBe(false);
});

test('a forged or damaged signature is invalid', async () => {
  const [real, own] = [proof, await signed('web')].map(([first = '']) =>
    Buffer.from(first, 'base64'),
  ) as [Buffer, Buffer];
  const forged = Buffer.concat([real.subarray(0, -64), own.subarray(-64)]);
  for (const bytes of [forged, real.subarray(0, -1), Buffer.alloc(100_000, 255)])
    expect(await check([bytes.toString('base64')])).toBe(false);
});

test('a revoked key proves nothing', async () => {
  know(`db-1 ${db.line}`, 'db-1 damaged', `@revoked * ${db.line}`);
  expect(await check(proof)).toBe(false);
  know(`db-1 ${db.line}`, `#db-1 ${web.line}`);
  expect(await check(await signed('web'))).toBe(false);
  know(`db-1 ${db.line}`, `@revoked * ${authority.certify(db, '-h -n db-1').line}`);
  expect(await check(proof)).toBe(false);
});

test.each(['RevokedHostKeys /k', 'KnownHostsCommand /bin/true', 'GlobalKnownHostsFile "/a b"'])(
  'with %s, a key may be revoked',
  async (setting) => {
    configure(setting);
    expect(await check(proof)).toBeUndefined();
  },
);

test('a certificate must be valid, from a known authority, and for this host and key', async () => {
  const certificate = (options: string, by = authority, key = db) =>
    by.certify(key, options).line.split(' ')[1] ?? '';
  const valid = certificate('-h -n other,db-1 -V -1m:+1h');
  know(`@cert-authority * ${authority.line}`);
  expect(await check([...proof, valid])).toBe(true);

  const renamed = Buffer.from(certificate('-h -n db-2'), 'base64').toString('latin1');
  const useless = [
    ...['-h -n web-1', '-h', '-n db-1', '-h -n db-1 -V -2h:-1h', '-h -n db-1 -V +1h:+2h'].map(
      (each) => certificate(each),
    ),
    certificate('-h -n db-1', stranger),
    certificate('-h -n db-1', authority, web),
    Buffer.from(renamed.replace('db-2', 'db-1'), 'latin1').toString('base64'),
  ];
  for (const each of useless) expect(await check([...proof, each])).toBeUndefined();

  know(`@cert-authority * ${authority.line}`, `@revoked * ${authority.line}`);
  expect(await check([...proof, valid])).toBeUndefined();
  know(`@cert-authority * ${db.line}`);
  expect(await check(proof)).toBeUndefined();
});

test.each(['db-1@web-1', 'ssh://web-1', 'db-1,web-1', '-oHostName=web-1', 'web-1\n', '*'])(
  'the name %j is not looked up',
  async (node) => {
    know(`* ${web.line}`);
    expect(await check(await signed('web', { node }), { node })).toBeUndefined();
  },
);

test('without a host key or without OpenSSH, nothing is proven', async () => {
  expect(await signed('none')).toEqual([]);
  expect(await check([])).toBeUndefined();
  expect(await checkHost({ ...claim, proof }, file, { env: { PATH: '/none' } })).toEqual({});
});

test('a signed key still needs confirmation, and no flag accepts an invalid signature', async () => {
  const { io, stderr } = recordIo();
  const choose = (what: 'ask' | 'accept', ...claims: (typeof claim & { proof: string[] })[]) => {
    const flags = {
      recipients: join(dir, 'recipients'),
      'new-recipients': what,
      'trust-domain': 'prod',
      'known-hosts': undefined,
    };
    // The agent names the cluster that the signature is for.
    const claimed = { cluster: claims[0]?.cluster ?? '', claims, silent: [] };
    const context = { flags, io: { ...io, env }, keyCommand: 'tserf push key' };
    return chooseRecipients(context, { path: '/env', to: {} }, claimed);
  };

  await expect(choose('ask', { ...claim, proof })).rejects.toThrow('nothing was sent');
  expect(stderr()).toContain('known host  age1db  db-1\n');
  expect(stderr()).not.toContain('tserf push key');

  await expect(choose('ask', { ...claim, proof: [] })).rejects.toThrow('nothing was sent');
  expect(stderr()).toMatch(
    /UNPROVEN +age1db {2}db-1\n.*1 node: compare each key with the output of "tserf push key"/,
  );

  const other = { ...claim, cluster: 'test', proof: await signed('db', { cluster: 'test' }) };
  await expect(choose('accept', other)).rejects.toThrow('NOT SIGNED BY THE KNOWN HOST db-1');
});
