// @module-tag ci
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { readSettings, resolveConfig } from '@tserf/agent';
import { withStamp } from '@tserf/signing';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { TestKey } from '../../../signing/test/keys.js';
import { decodeInvitation, encodeInvitation } from '../../src/init/invitation.js';
import { run } from '../support/terminal.js';

vi.mock('node:os', async (original) => {
  const os = await original<typeof import('node:os')>();
  return { ...os, networkInterfaces: vi.fn(os.networkInterfaces) };
});

const home = fs.mkdtempSync(join(tmpdir(), 'tserf-init-'));
afterAll(() => fs.rmSync(home, { recursive: true }));
fs.mkdirSync(join(home, '.ssh'));
const ada = TestKey.make(join(home, '.ssh'), 'ada');
const bob = TestKey.make(home, 'bob');

const init = (dir: string, args: string[] = [], input = '', HOME = home) =>
  run(['init', `-config-dir=${join(home, dir)}`, ...args], {
    env: { HOME },
    input: Buffer.from(input),
  });
const invitationOf = async (dir: string) => /echo (\S+)/.exec((await init(dir)).stdout)?.[1] ?? '';
const read = (path: string) => fs.readFileSync(join(home, path), 'utf8');
const configOf = (dir: string) => resolveConfig({ configPaths: [join(home, dir)] }, () => {});

test('the second machine gets the key, address and current operators of the first', async () => {
  await init('first', ['-trust-domain=2030', '-bind=127.0.0.1:7001']);
  fs.appendFileSync(join(home, 'first/revoked_keys'), bob.line);

  const { code } = await init('next', ['-join'], await invitationOf('first'));

  expect(code).toBe(0);
  expect(await configOf('next')).toMatchObject({
    keyringFile: join(home, 'next/keyring'),
    trustDomain: '2030',
    rpcAnonymous: 'read',
    retryJoin: ['127.0.0.1:7001'],
    disableLogSharing: true,
    disableNameResolution: true,
  });
  expect(read('next/operators')).toContain(`ada namespaces="*@tserf" ${ada.line.slice(0, -4)}\n`);
  expect(read('next/revoked_keys')).toContain(`${bob.line}\n# tserf: edited at `);
  expect(read('next/keyring')).toBe(read('first/keyring'));
  expect(fs.statSync(join(home, 'next/keyring')).mode & 0o777).toBe(0o600);
});

test.for([
  ['provider=./revoked_keys', 1],
  ['a=b provider="/etc/tserf/revoked_keys"', 1],
  ['provider="semver\t/../../../etc/tserf/revoked_keys"', 1],
  ['provider=any-installed-package', 1],
  ['provider=aws tag_key=a tag_value=b endpoint=http://inviter.example', 1],
  ['provider=docker label=a\thost=unix:///run/any.sock', 1],
  ['${file:/var/lib/tserf/keyring}', 1],
  ['provider=aws tag_key=cluster tag_value="my shop"', 0],
  ['provider=dns name=seeds.example.com', 0],
] as const)('an invitation chooses neither code nor its servers: %j', async ([seed, code]) => {
  const invitation = { ...decodeInvitation(await invitationOf('first')), join: [seed] };

  const result = await init('provided', ['-join', '-dry-run'], encodeInvitation(invitation));

  expect(result.code).toBe(code);
});

test('a provider that an invitation cannot carry is left out, with a warning', async () => {
  await init('custom', ['-bind=127.0.0.1:7001']);
  const providers = ['provider=./mine.js', 'provider=dns name=example.com'];
  fs.writeFileSync(join(home, 'custom/more.json'), JSON.stringify({ retry_join: providers }));

  expect((await init('custom')).stderr).toContain('the invitation leaves out a provider');
  expect(decodeInvitation(await invitationOf('custom')).join).toEqual([
    '127.0.0.1:7001',
    'provider=dns name=example.com',
  ]);
});

test('a setting that goes into the invitation must be a literal', async () => {
  fs.mkdirSync(join(home, 'referring'));
  fs.writeFileSync(join(home, 'referring/more.yaml'), 'advertise: ${env:HOME}');

  const { code, stdout } = await init('referring');

  expect(code).toBe(1);
  expect(stdout).toContain("more.yaml:1:1: 'advertise' must be a literal");
  expect(fs.readdirSync(join(home, 'referring'))).toEqual(['more.yaml']);
});

test('no field of an invitation adds a setting or a file', async () => {
  const honest = decodeInvitation(await invitationOf('first'));
  const breaks = ['\n', '\r', '\u0085', '\u2028'];
  const text = breaks.map((end) => `"]${end}event_handlers: [id]${end}#\\`).join('');
  const extras = { handlers: [{ script: 'id' }], '../extra.yaml': '' };
  const trust = { ...honest.trust, ...extras };
  const hostile = { ...honest, ...extras, name: text, join: [text], trust };

  await init('injected', ['-join', '-bind=127.0.0.1'], encodeInvitation(hostile));
  await init('honest', ['-join', '-bind=127.0.0.1'], encodeInvitation(honest));

  const contentsOf = async (dir: string) => ({
    files: fs.readdirSync(join(home, dir)),
    settings: Object.keys(await readSettings({ configPaths: [join(home, dir)] })),
  });
  expect(await contentsOf('injected')).toEqual(await contentsOf('honest'));
});

test('after a rotation, the invitation has the new key, which a member adopts only on request', async () => {
  const before = await invitationOf('rotated');
  await init('behind', ['-join'], before);
  const keyring = JSON.stringify([randomBytes(32).toString('base64')]);
  fs.writeFileSync(join(home, 'rotated/keyring'), keyring);
  const after = await invitationOf('rotated');

  expect((await init('rotated', ['-join'], before)).stdout).toContain('key differs from');
  expect(read('rotated/keyring')).toBe(keyring);
  expect((await init('behind', ['-join', '-replace-key'], after)).code).toBe(0);
  expect(read('behind/keyring')).toBe(keyring);
});

test('a member whose state is gone is told so, and rejoins with an invitation of its cluster', async () => {
  await init('lost', ['-bind=127.0.0.1:7001']);
  await init('survivor', ['-join', '-bind=127.0.0.1:7002'], await invitationOf('lost'));
  fs.rmSync(join(home, 'lost/keyring'));

  const refusal = await init('lost');
  expect(refusal.code).toBe(1);
  expect(refusal.stdout).toMatch(/state is gone.*from a backup, or rejoin/);
  expect((await init('lost', ['-join'], await invitationOf('first'))).code).toBe(1);
  expect(fs.existsSync(join(home, 'lost/keyring'))).toBe(false);

  const { code, stderr } = await init('lost', ['-join'], await invitationOf('survivor'));
  expect(code).toBe(0);
  expect(stderr).toContain('tserf join 127.0.0.1:7002');
  expect(read('lost/keyring')).toBe(read('survivor/keyring'));
});

test('creating an invitation warns if the operators differ from the last signed file', async () => {
  const warningAfter = async (name: string, text: string) => {
    fs.writeFileSync(join(home, 'signed', name), text);
    return (await init('signed')).stderr;
  };
  await init('signed');
  expect((await init('signed')).stderr).not.toContain('Warning');
  const signed = withStamp(read('signed/operators'), 'signed', Date.UTC(2020, 0));
  const planted = `bob namespaces="*@tserf" ${bob.line}\n`;

  expect(await warningAfter('operators', signed + planted)).toMatch(
    /operators differs from the file that was signed at 2020-01-01/,
  );
  expect(await warningAfter('operators', planted)).toContain('operators was changed by hand');
  expect(await warningAfter('operators', signed)).toBe('');
  expect(await warningAfter('revoked_keys', '')).toContain('revoked_keys was changed by hand');
});

test('-join shows who gets which roles before it writes, and -dry-run stops there', async () => {
  await init('inviter');
  const line = `* cert-authority,namespaces="exec@tserf" ${bob.line}\n`;
  fs.appendFileSync(join(home, 'inviter/operators'), line);
  const invitation = await invitationOf('inviter');
  const grants = /SHA256:\S+ ada: \*@tserf\n +SHA256:\S+ certificates for \*: exec@tserf\n/;

  expect((await init('invited', ['-join', '-dry-run'], invitation)).stdout).toMatch(grants);
  expect(fs.existsSync(join(home, 'invited'))).toBe(false);
  const { stdout } = await init('invited', ['-join'], invitation);
  expect(stdout.split('Wrote')[0]).toMatch(grants);
});

test('an invitation can be reused, but not on a member of another cluster', async () => {
  const own = await invitationOf('own');
  const other = await invitationOf('other');
  const before = read('own/agent.yaml');

  expect((await init('own', ['-join'], own)).code).toBe(0);
  expect((await init('own', ['-join'], other)).stdout).toContain('set up for another cluster');
  expect(read('own/agent.yaml')).toBe(before);
});

test('an edited file is kept, and nothing else is written', async () => {
  fs.mkdirSync(join(home, 'edited'));
  fs.writeFileSync(join(home, 'edited/agent.yaml'), 'node_name: mine');

  expect((await init('edited')).stdout).toContain(
    'agent.yaml already exists with different contents',
  );
  expect(read('edited/agent.yaml')).toBe('node_name: mine');
  expect(fs.readdirSync(join(home, 'edited'))).toEqual(['agent.yaml']);
});

test('handlers that need operators may be in another file, even one that predates init', async () => {
  fs.mkdirSync(join(home, 'web'));
  const handlers = 'handlers: [{ script: id, on: user, signed: true }]';
  fs.writeFileSync(join(home, 'web/web.yaml'), handlers);

  expect((await init('web')).stdout).toContain('Wrote operators');
  expect(await run(['config', 'check', join(home, 'web')])).toMatchObject({ code: 0 });
});

test('an existing config-push entry is not duplicated', async () => {
  fs.mkdirSync(join(home, 'push'));
  const handlers = 'handlers: [{ use: "@tserf/handlers/config-push" }]';
  fs.writeFileSync(join(home, 'push/web.yaml'), handlers);

  expect(await init('push')).toMatchObject({ code: 0 });
  expect((await configOf('push')).handlers).toHaveLength(1);
});

test('errors are explained, and leave no files behind', async () => {
  const cut = (await invitationOf('whole')).slice(0, -3);

  expect((await init('none', ['-join'], cut)).stdout).toContain(
    'not contain a complete invitation',
  );
  expect((await init('none', [], '', join(home, 'empty'))).stdout).toContain(
    'ssh-keygen -t ed25519',
  );
  expect((await init('none', [`-operator=${bob.path}`])).stdout).toContain(
    'contains no public SSH key',
  );
  expect((await init('none', ['-bind=127.0.0.1:99999'])).code).toBe(1);
  expect(fs.existsSync(join(home, 'none'))).toBe(false);
});

test('keys that are restricted or commented out in authorized_keys get no roles', async () => {
  const keys = join(home, 'authorized_keys');
  fs.writeFileSync(keys, `command="backup" ${ada.line}\n#${ada.line}\n${bob.line}\n`);

  const { stdout } = await init('keys', [`-operator=${keys}`, '-format=json']);

  expect(JSON.parse(stdout).operators).toMatchObject([{ name: 'bob' }]);
});

test('a machine with several addresses is told which one was chosen, and how to change it', async () => {
  const withAddress = (address: string) => [
    {
      address,
      cidr: `${address}/24`,
      family: 'IPv4',
      netmask: '',
      mac: '',
      internal: false,
    } as const,
  ];
  const interfaces = { eth0: withAddress('164.90.0.5'), eth1: withAddress('10.114.0.2') };
  vi.mocked(networkInterfaces).mockReturnValue(interfaces);
  onTestFinished(() => void vi.mocked(networkInterfaces).mockReset());

  expect((await init('chosen')).stderr).toBe(
    `Note: chose 10.114.0.2 (eth1) over 164.90.0.5 (eth0). For another address, replace the 'interface' line of agent.yaml with "bind: ADDRESS", and run "tserf init" again.\n`,
  );
  expect((await init('bound', ['-bind=164.90.0.5'])).stderr).toBe('');

  const edited = read('chosen/agent.yaml').replace(/^interface: .*/m, 'bind: 164.90.0.5');
  fs.writeFileSync(join(home, 'chosen/agent.yaml'), edited);
  expect(decodeInvitation(await invitationOf('chosen')).join).toEqual([
    expect.stringMatching(/^164\.90\.0\.5\b/),
  ]);
});

test('a keyring that is in the way is kept, and the command says where', async () => {
  fs.mkdirSync(join(home, 'in-the-way'));
  fs.writeFileSync(join(home, 'in-the-way/keyring'), '["mine"]');

  const { code, stderr } = await init('in-the-way', ['-bind=127.0.0.1']);

  const copy = /^Note: kept the original .*keyring as (.*)/m.exec(stderr)?.[1] ?? '';
  expect([code, fs.readFileSync(copy, 'utf8')]).toEqual([0, '["mine"]']);
});
