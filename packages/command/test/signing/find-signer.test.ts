import { execFileSync, spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Ed25519Key, type OperatorsReport, parseTrust, verifyCommand } from '@tserf/signing';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import type { RpcClient } from '../../src/connection/rpc-client.js';
import { signCommand } from '../../src/signing/signer.js';
import { recordIo } from '../../src/testing/record-io.js';

let home: string;
let operators: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'tserf-keys-'));
  operators = '';
  mkdirSync(join(home, '.ssh'));
});
afterEach(() => rmSync(home, { recursive: true }));

const keygen = (...args: string[]) =>
  execFileSync('ssh-keygen', ['-q', ...args], { cwd: home, encoding: 'utf8' });
const read = (path: string) => readFileSync(join(home, path), 'utf8');
const write = (path: string, text: string, mode = 0o600) =>
  writeFileSync(join(home, path), text, { mode });

function makeKey(path: string, passphrase = ''): void {
  keygen('-t', 'ed25519', '-a', '1', '-N', passphrase, '-C', 'comment', '-f', path);
}

function allow(name: string, line: string, options = 'namespaces="*@tserf"'): void {
  operators += `${name} ${options} ${line.trim()}\n`;
}

/** Starts an ssh-agent with these keys, and deletes their private key files. */
async function startAgent(...keys: string[]): Promise<void> {
  const SSH_AUTH_SOCK = join(home, 'agent socket');
  const agent = spawn('ssh-agent', ['-D', '-a', SSH_AUTH_SOCK]);
  onTestFinished(() => void agent.kill());
  await once(agent.stdout, 'data');
  const env = { PATH: process.env['PATH'], SSH_AUTH_SOCK };
  execFileSync('ssh-add', ['-q', '-k', ...keys], { cwd: home, env });
  for (const key of keys) rmSync(join(home, key));
}

/** Signs a command, and resolves to the name under which nodes accept it. */
async function signer({
  identity = '',
  passphrase = '',
  PATH = process.env['PATH'] ?? '',
} = {}): Promise<string | undefined> {
  write('askpass', `#!/bin/sh\necho ${passphrase}\n`, 0o700);
  const env = {
    PATH,
    HOME: home,
    SSH_ASKPASS: join(home, 'askpass'),
    SSH_ASKPASS_REQUIRE: 'force',
  };
  const texts = { operators, revoked: '' };
  const files = { operators: 'operators', revoked: 'revoked' };
  const report: OperatorsReport = {
    trustDomain: 'test',
    signatures: 'require',
    pluginRoles: [],
    texts,
    files,
  };
  const client = {
    stats: async () => ({ signing: {} }),
    query: async () => [{ type: 'response', text: JSON.stringify(report) }],
  } as unknown as RpcClient;
  const flags = { identity: identity && join(home, identity), 'trust-domain': undefined };
  const fields = { action: 'deploy', resource: 'shop', to: {} };
  const text = await signCommand({ flags, io: recordIo({ env }).io }, client, fields);
  const verdict = verifyCommand(text, parseTrust(texts, files));
  return verdict.refusal ?? verdict.signer;
}

test('finds a key in an agent that is configured only through IdentityAgent', async () => {
  makeKey('ada');
  allow('ada', read('ada.pub'));
  await startAgent('ada');
  write('.ssh/config', `IdentityAgent "${home}/agent socket"`);

  expect(await signer()).toBe('ada');
});

test('with IdentitiesOnly, a public IdentityFile selects one of the agent’s keys', async () => {
  for (const name of ['bob', 'ada']) {
    makeKey(name);
    allow(name, read(`${name}.pub`));
  }
  await startAgent('bob', 'ada');
  write(
    '.ssh/config',
    `IdentityAgent "${home}/agent socket"\nIdentitiesOnly yes\nIdentityFile ~/ada.pub`,
  );

  expect(await signer()).toBe('ada');
});

test.each(['a file', 'the agent'])('pairs a CertificateFile with its key in %s', async (place) => {
  for (const name of ['ca', 'localhost-key']) makeKey(name);
  keygen('-s', 'ca', '-I', 'id', '-n', 'carol', 'localhost-key.pub');
  renameSync(join(home, 'localhost-key-cert.pub'), join(home, 'certificate'));
  allow('carol', read('ca.pub'), 'cert-authority,namespaces="*@tserf"');
  if (place === 'the agent') await startAgent('localhost-key');
  write(
    '.ssh/config',
    `IdentityAgent "${home}/agent socket"\nIdentityFile %d/%h-key\nCertificateFile ~/certificate`,
  );

  expect(await signer()).toBe('carol');
});

test.each([
  ['without its final newline', (text: string) => text.trim()],
  ['with CRLF', (text: string) => text.replaceAll('\n', '\r\n')],
])('signs with a key %s', async (_, damage) => {
  makeKey('ada');
  allow('ada', read('ada.pub'));
  write('.ssh/id_ed25519', damage(read('ada')));

  expect(await signer()).toBe('ada');
  expect(await signer({ identity: '.ssh/id_ed25519' })).toBe('ada');
});

test.each([
  ['sec1', ''],
  ['sec1', 'secret'],
  ['pkcs8', ''],
  ['pkcs8', 'secret'],
] as const)(
  'signs with a %s key without a .pub file (passphrase "%s")',
  async (type, passphrase) => {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const encryption = passphrase ? { cipher: 'aes-128-cbc', passphrase } : {};
    write('.ssh/id_ecdsa', privateKey.export({ type, format: 'pem', ...encryption }).toString());
    allow('ada', keygen('-y', '-P', passphrase, '-f', '.ssh/id_ecdsa'));

    expect(await signer({ passphrase })).toBe('ada');
  },
);

test('prompts for a passphrase, and tries the next key if it is incorrect', async () => {
  makeKey('.ssh/id_ed25519', 'secret');
  allow('ada', read('.ssh/id_ed25519.pub'));
  rmSync(join(home, '.ssh/id_ed25519.pub'));

  expect(await signer({ passphrase: 'secret' })).toBe('ada');
  await expect(signer()).rejects.toThrow(/cannot sign with \S+id_ed25519: .*incorrect passphrase/);

  makeKey('.ssh/work');
  allow('bob', read('.ssh/work.pub'));
  expect(await signer()).toBe('bob');
});

test('an Ed25519 key without a passphrase signs without OpenSSH, and exactly as it would', async () => {
  makeKey('key');
  allow('ada', read('key.pub'));
  rmSync(join(home, 'key.pub'));
  write('message', 'hello');
  keygen('-Y', 'sign', '-f', 'key', '-n', 'exec@tserf', 'message');

  expect(await signer({ identity: 'key', PATH: home })).toBe('ada');
  const signature = Ed25519Key.read(read('key'))?.sign('hello', 'exec@tserf');
  expect(signature?.toString('base64')).toBe(read('message.sig').replace(/^-----.*|\n/gm, ''));
});

test('refuses a key that other users can read, as ssh does', async () => {
  makeKey('ada');
  write('ada', read('ada').trim());
  chmodSync(join(home, 'ada'), 0o644);

  await expect(signer({ identity: 'ada' })).rejects.toThrow(/ada: other users can .*chmod 600/);
});

test('lists every unusable key with the reason', async () => {
  makeKey('.ssh/id_ed25519');
  makeKey('.ssh/work');
  allow('ada', read('.ssh/work.pub'), 'namespaces="exec@tserf"');
  write('.ssh/id_rsa', 'PuTTY-User-Key-File-3: ssh-rsa');
  write('.ssh/id_ecdsa', '\n');
  write('.ssh/config', `IdentityAgent ${home}/gone`);

  const error = await signer().catch(({ message }) => message.replaceAll(home, '~'));

  expect(error).toMatch(/~\/.ssh\/id_ed25519: the key SHA256:\S+ is not in the operators file/);
  expect(error).toContain('~/.ssh/work: ada does not have the role deploy.shop@tserf');
  expect(error).toContain('~/.ssh/id_rsa: a key in the format of PuTTY');
  expect(error).toContain('~/.ssh/id_ecdsa: the file is empty');
  expect(error).toMatch(/ssh-agent at ~\/gone: .*No such file/);
  await expect(signer({ identity: 'missing' })).rejects.toThrow(/missing: no such file/);
});
