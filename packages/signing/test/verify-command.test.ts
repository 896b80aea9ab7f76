import { spawnSync } from 'node:child_process';
import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { expandRole } from '../src/commands/signed-command.js';
import {
  joinSignedText,
  parseTrust,
  readSignature,
  roleFor,
  splitSignedText,
  verifyCommand,
} from '../src/index.js';
import { sshStrings } from '../src/ssh/reader.js';
import { roleProblems } from '../src/trust/role-problems.js';
import { TestKey } from './keys.js';

const dir = mkdtempSync(join(tmpdir(), 'tserf-keys-'));
afterAll(() => rmSync(dir, { recursive: true }));
const ada = TestKey.make(dir, 'ada');
const authority = TestKey.make(dir, 'authority', '-t ecdsa');
const name = 'ada@example.com';
const all = 'namespaces="*@tserf"';
const everybody = `*@example.com cert-authority,namespaces="deploy.*@tserf" ${authority.line}`;

/** Returns the signer's name or the refusal. OpenSSH must reach the same decision. */
function decide(text: string, operators: string, revokedKeys = ''): string | undefined {
  const { refusal, signer } = verifyCommand(text, parseTrust({ operators, revokedKeys }));
  const { json, signature } = splitSignedText(text);
  const armored = `-----BEGIN SSH SIGNATURE-----\n${signature.toString('base64')}\n-----END SSH SIGNATURE-----`;
  const files = Object.entries({ s: armored, f: operators, r: `# keys\n${revokedKeys}` });
  for (const [flag, content] of files) writeFileSync(join(dir, flag), `${content}\n`);
  const args = `-Y verify -s s -f f -r r -I ${name} -n ${roleFor(JSON.parse(json))}`;
  const { status, stderr } = spawnSync('ssh-keygen', args.split(' '), { input: json, cwd: dir });
  expect(status === 0, `${refusal}; ${stderr}`).toBe(refusal === undefined);
  return refusal ?? signer;
}

test.for(['ed25519', 'rsa -b 2048', 'ecdsa -b 256', 'ecdsa -b 384', 'ecdsa -b 521'])(
  'a %s key can sign directly, with a certificate, and as an authority',
  (type) => {
    const key = TestKey.make(dir, type, `-t ${type}`);
    const changed = key.sign({ version: '1' }).replace('"1"', '"2"');

    expect(decide(key.sign(), `${name} ${all} ${key.line}`)).toBe(name);
    expect(decide(changed, `${name} ${all} ${key.line}`)).toContain('does not match');
    expect(decide(authority.certify(key, `-n root,${name} -V +8h`).sign(), everybody)).toBe(name);
    expect(
      decide(key.certify(ada, `-n ${name}`).sign(), `* cert-authority,${all} ${key.line}`),
    ).toBe(name);
  },
);

/**
 * Returns a command signed by a simulated FIDO device, and its owner's line for the operators file.
 */
function signOnDevice(flags: number) {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const type = 'sk-ssh-ed25519@openssh.com';
  const role = 'deploy.shop@tserf';
  const key = sshStrings(
    type,
    publicKey.export({ format: 'der', type: 'spki' }).subarray(-32),
    'ssh:',
  );
  const hash = (data: string | Buffer) => createHash('sha256').update(data).digest();
  const { json } = splitSignedText(ada.sign());
  const data = Buffer.concat([Buffer.from('SSHSIG'), sshStrings(role, '', 'sha256', hash(json))]);
  const flagsAndCounter = Buffer.of(flags, 0, 0, 0, 7);
  const raw = sign(null, Buffer.concat([hash('ssh:'), flagsAndCounter, hash(data)]), privateKey);
  const inner = Buffer.concat([sshStrings(type, raw), flagsAndCounter]);
  const parts = [Buffer.from('SSHSIG\0\0\0\x01'), sshStrings(key, role, '', 'sha256', inner)];
  return {
    text: joinSignedText(json, Buffer.concat(parts)),
    operators: `${name} ${all} ${type} ${key.toString('base64')}`,
  };
}

test('a key on a FIDO device can sign', () => {
  const { text, operators } = signOnDevice(0x01);

  expect(decide(text, operators)).toBe(name);
});

test.for([0x00, 0x04])('a FIDO device that was not touched cannot sign (flags %i)', (flags) => {
  const { text, operators } = signOnDevice(flags);
  const { json, signature } = splitSignedText(text);

  expect(verifyCommand(text, parseTrust({ operators })).refusal).toContain('without a touch');
  expect(readSignature(signature).isFor(json, 'deploy.shop@tserf')).toBe(false);
});

test.for([
  ['namespaces="deploy.shop@tserf"', 'shop', name],
  ['namespaces="deploy.shop@tserf"', 'blog', `${name} does not have the role deploy.blog@tserf`],
  ['NAMESPACES="event.*@tserf,deploy.sh?p@tserf"', 'shop', name],
  [
    'namespaces="deploy.*@tserf,!deploy.db@tserf"',
    'db',
    `${name} does not have the role deploy.db@tserf`,
  ],
  ['namespaces="deploy.s.op@tserf"', 'shop', `${name} does not have the role deploy.shop@tserf`],
  [`${all},valid-after="20200101",valid-before="20990101"`, 'shop', name],
  [`${all},valid-after="209901011200"`, 'shop', `the key of ${name} is not valid yet`],
  [`${all},valid-before="20200102"`, 'shop', expect.stringContaining('expired at 2020-01')],
  ['cert-authority', 'shop', expect.stringContaining('is not in the operators file')],
])('the options %s determine the verdict on a command for %s', ([options, resource, expected]) => {
  expect(decide(ada.sign({ resource }), `# people\n\n${name} ${options} ${ada.line}`)).toEqual(
    expected,
  );
});

test.for([
  [`-n ${name} -V -9h:-1h`, 'expired'],
  [`-n ${name} -V +1h:+9h`, 'not valid yet'],
  [`-n ${name} -h`, 'not for a user'],
  ['-n ada@example.org', 'the principal of the certificate'],
  ['-V +8h', 'not in the operators file'],
])('a certificate with %s is refused', ([options = '', reason]) => {
  expect(decide(authority.certify(ada, options).sign(), everybody)).toContain(reason);
});

test('a certificate with a forced command cannot sign commands', () => {
  const signed = authority.certify(ada, `-n ${name} -O force-command=backup`).sign();

  expect(verifyCommand(signed, parseTrust({ operators: everybody })).refusal).toContain('critical');
});

test('a signature for another purpose, such as a commit, is refused', () => {
  expect(decide(ada.sign({}, 'git'), `${name} ${all} ${ada.line}`)).toContain('does not match');
});

test('a revoked key is refused, even with a certificate, as are those of a revoked authority', () => {
  const certified = authority.certify(ada, `-n ${name}`).sign();

  expect(decide(ada.sign(), `${name} ${all} ${ada.line}`, ada.line)).toContain('revoked');
  expect(decide(certified, everybody, ada.line)).toContain('revoked');
  expect(decide(certified, everybody, authority.line)).toContain('revoked');
});

test.for([
  ada.line,
  `namespaces="event.*@tserf" ${ada.line}`,
  `ada namespace="event.*@tserf" ${ada.line}`,
  `ada namespaces=event.*@tserf ${ada.line}`,
  `ada namespaces="event.*@tserf ${ada.line}`,
  `ada namespaces="event.*@tserf" ${ada.line.split(' ')[1]}`,
  `ada valid-before="soon" ${ada.line}`,
  `ada ${ada.line.slice(0, 50)}`,
  `@revoked ${ada.line}`,
  `@revoked ${all} ${ada.line}`,
  `!ada ${all} ${ada.line}`,
  `namespace="x" ${ada.line}`,
  `ada ${ada.line} ${all}`,
  `ada ${all} ${ada.line} valid-before="20200101"`,
  `ada ${all} revoked ${ada.line.split(' ')[1]}`,
  `ada ${all} ${ada.line} ${authority.line}`,
  `ada namespaces="deploy.*@tserf,!deploy.db" ${ada.line}`,
  `ada namespaces="deploy.*@tserf, !deploy.db@tserf" ${ada.line}`,
])('an invalid operators file grants no roles, and the error includes the line (%#)', (line) => {
  expect(() => parseTrust({ operators: `# people\n${line}` })).toThrow('operators:2: invalid line');
});

test('a missing newline does not hide a revoked key', () => {
  const revokedKeys = ada.line + authority.line;

  expect(() => parseTrust({ operators: '', revokedKeys })).toThrow('revoked_keys:1: invalid line');
});

test.for(['', 'namespaces=""', 'valid-before="20990101"'])(
  'a line with the options [%s] grants nothing, and is reported with its line number',
  (options) => {
    const trust = parseTrust({ operators: `# people\nada ${options} ${ada.line}` });

    expect(verifyCommand(ada.sign(), trust).refusal).toMatch(/not have the role .*line 2/);
    expect(roleProblems(trust.signers, [])).toEqual([
      expect.stringContaining('line 2: ada has no roles'),
    ]);
  },
);

const mistakesIn = (roles: string) =>
  roleProblems(parseTrust({ operators: `ada namespaces="${roles}" ${ada.line}` }).signers, [
    'deploy.*',
    'push.*',
    'secret.*/*',
    'exec',
  ]);

test.for([
  ['deploy.shop', 'deploy.shop@tserf'],
  [' event.*@tserf', 'event.*@tserf'],
  ['push./etc/a.conf@serf', 'push./etc/a.conf@tserf'],
  ['deploy@tserf', 'deploy.*@tserf'],
  ['exec.*@tserf', 'exec@tserf'],
  ['secret.shop@tserf', 'secret.shop/*@tserf'],
  ['admin', 'admin@tserf'],
  ['backup.db', 'backup.db@tserf'],
  ['!deplyo.db@tserf', '!deploy.db@tserf'],
])('the role "%s" is reported, because it never matches', ([role, meant]) => {
  expect(mistakesIn(`git,${role}`)).toEqual([
    `line 1: the role "${role}" of ada never matches (write "${meant}")`,
  ]);
});

test('wildcards, plugin actions and other tools’ namespaces are not reported', () => {
  const own =
    '*,*@tserf,deploy.*,deploy.sh?p@*,!exec@tserf,secret.*@tserf,secret.a/B@tserf,secret.a*@tserf,push./a@b.service@tserf';

  expect(mistakesIn(`${own},backup.db@tserf,git,file,deploy@example.com`)).toEqual([]);
});

/** Returns the verdict on a push by an operator who has one line for each of these options. */
function verifyPush(resource: string, options: readonly string[], alsoFor?: readonly string[]) {
  const operators = options.map((each) => `${name} ${each} ${ada.line}`).join('\n');
  return verifyCommand(ada.sign({ action: 'push', resource }), parseTrust({ operators }), alsoFor);
}

test.for([
  ['push./etc/a@tserf,push./etc/b@tserf', undefined],
  ['push./etc/*@tserf', undefined],
  ['push./etc/a@tserf', 'push./etc/b@tserf'],
  ['push./etc/b@tserf', 'push./etc/a@tserf'],
  ['push./etc/*@tserf,!push./etc/b@tserf', 'push./etc/b@tserf'],
] as const)('a push of several paths requires the role for each: %s', ([roles, lacking]) => {
  const options = [`namespaces="${roles}"`];
  const refusal = lacking && expect.stringContaining(lacking);

  expect(verifyPush('/etc/{a,b}', options).refusal).toEqual(refusal);
  expect(verifyPush('/etc/a', options, ['/etc/b']).refusal).toEqual(refusal);
});

test('a push of several paths expires with the role that expires first', () => {
  const options = [
    'namespaces="push./etc/a@tserf"',
    'namespaces="push./etc/b@tserf",valid-before="20900101Z"',
  ];

  const { signerExpiry } = verifyPush('/etc/{a,b}', options);

  expect(signerExpiry).toEqual(verifyPush('/etc/b', options).signerExpiry);
  expect(signerExpiry).toBeDefined();
});

test.for(['event./{a,b}', 'query./{a,b}', 'deploy.{a,b}', 'push./{a,b}/c', 'push./{a,{b}}'])(
  'the braces in the role %s are not a list',
  (role) => expect(expandRole(`${role}@tserf`)).toEqual([`${role}@tserf`]),
);
