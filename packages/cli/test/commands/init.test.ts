import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { resolveConfig } from '@tserf/agent';
import { afterAll, expect, test } from 'vitest';
import { TestKey } from '../../../signing/test/keys.js';
import { run } from '../support/terminal.js';

const home = fs.mkdtempSync(join(tmpdir(), 'tserf-init-'));
afterAll(() => fs.rmSync(home, { recursive: true }));
fs.mkdirSync(join(home, '.ssh'));
const ada = TestKey.make(join(home, '.ssh'), 'ada');
const bob = TestKey.make(home, 'bob');

const init = (folder: string, args: string[] = [], input = '', HOME = home) =>
  run(['init', `-config-dir=${join(home, folder)}`, ...args], {
    env: { HOME },
    input: Buffer.from(input),
  });
const invitationOf = async (folder: string) =>
  /echo (\S+)/.exec((await init(folder)).stdout)?.[1] ?? '';
const read = (path: string) => fs.readFileSync(join(home, path), 'utf8');
const configOf = (folder: string) => resolveConfig({ configPaths: [join(home, folder)] }, () => {});

test('the next machine gets the key, the address, and the present operators of the first', async () => {
  await init('first', ['-trust-domain=2030', '-bind=127.0.0.1:7001']);
  const { encryptionKey } = await configOf('first');
  fs.appendFileSync(join(home, 'first/revoked_keys'), bob.line);

  const { code } = await init('next', ['-join'], await invitationOf('first'));

  expect(code).toBe(0);
  expect(await configOf('next')).toMatchObject({
    encryptionKey,
    trustDomain: '2030',
    rpcAnonymous: 'read',
    retryJoin: ['127.0.0.1:7001'],
    disableLogSharing: true,
    disableNameResolution: true,
  });
  expect(read('next/operators')).toContain(`ada namespaces="*@tserf" ${ada.line.slice(0, -4)}\n`);
  expect(read('next/revoked_keys')).toContain(`${bob.line}\n# tserf: edited at `);
  expect(fs.statSync(join(home, 'next/agent.yaml')).mode & 0o777).toBe(0o600);
});

test('an invitation may be used again, but not on a member of another cluster', async () => {
  const own = await invitationOf('own');
  const other = await invitationOf('other');
  const before = read('own/agent.yaml');

  expect((await init('own', ['-join'], own)).code).toBe(0);
  expect((await init('own', ['-join'], other)).stdout).toContain('set up for another cluster');
  expect(read('own/agent.yaml')).toBe(before);
});

test('a file that somebody has written stays, and no other is added', async () => {
  fs.mkdirSync(join(home, 'edited'));
  fs.writeFileSync(join(home, 'edited/agent.yaml'), 'node_name: mine');

  expect((await init('edited')).stdout).toContain('agent.yaml has contents of its own');
  expect(read('edited/agent.yaml')).toBe('node_name: mine');
  expect(fs.readdirSync(join(home, 'edited'))).toEqual(['agent.yaml']);
});

test('handlers that need operators may be in another file, also before', async () => {
  fs.mkdirSync(join(home, 'web'));
  const handlers = 'handlers: [{ script: id, on: user, signed: true }]';
  fs.writeFileSync(join(home, 'web/web.yaml'), handlers);

  expect((await init('web')).stdout).toContain('Wrote operators');
  expect(await run(['config', 'check', join(home, 'web')])).toMatchObject({ code: 0 });
});

test('an entry for config-push that is there already does not get a second one', async () => {
  fs.mkdirSync(join(home, 'push'));
  const handlers = 'handlers: [{ use: "@tserf/handlers/config-push" }]';
  fs.writeFileSync(join(home, 'push/web.yaml'), handlers);

  expect(await init('push')).toMatchObject({ code: 0 });
  expect((await configOf('push')).handlers).toHaveLength(1);
});

test('mistakes are explained, and leave no files', async () => {
  const cut = (await invitationOf('whole')).slice(0, -3);

  expect((await init('none', ['-join'], cut)).stdout).toContain('no complete invitation');
  expect((await init('none', [], '', join(home, 'empty'))).stdout).toContain(
    'ssh-keygen -t ed25519',
  );
  expect((await init('none', [`-operator=${bob.path}`])).stdout).toContain('no line with a public');
  expect((await init('none', ['-bind=127.0.0.1:99999'])).code).toBe(1);
  expect(fs.existsSync(join(home, 'none'))).toBe(false);
});

test('keys that are restricted or commented out in authorized_keys get no roles', async () => {
  const keys = join(home, 'authorized_keys');
  fs.writeFileSync(keys, `command="backup" ${ada.line}\n#${ada.line}\n${bob.line}\n`);

  const { stdout } = await init('keys', [`-operator=${keys}`, '-format=json']);

  expect(JSON.parse(stdout).operators).toMatchObject([{ name: 'bob' }]);
});
