import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { publishedRelease } from '@tserf/core/internal';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import * as tools from '../../src/commands/common/tools.js';
import { userDataOf } from '../../src/commands/common/user-data.js';

vi.mock(import('@tserf/core/internal'), async (original) => ({
  ...(await original()),
  publishedRelease: vi.fn(),
}));

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-agent-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

function launching(
  config: string | Buffer,
  { name = 'agent.yaml', userData = '', packages = ['https://example.com/tserf.tgz'] } = {},
) {
  const agent = join(dir, name);
  writeFileSync(agent, config);
  return userDataOf(tools, {
    agent,
    'user-data': userData || undefined,
    'agent-package': packages,
    cluster: 'lab',
    n: 3,
  });
}

test('the script contains the configuration, but the printed version does not', async () => {
  const userData = await launching('rpc_auth: hush');

  expect(userData?.script).toContain('rpc_auth: hush');
  expect(userData?.script).toContain('provider=aws tag_key=tserf:cluster tag_value=lab');
  expect(userData?.shown).not.toContain('hush');
  expect(userData?.notices).toEqual([expect.stringMatching(/user data.* can read 'rpc_auth'/)]);
});

const handlers = 'handlers: [{ name: log, script: "true", on: user }]';

test.each([
  handlers,
  `{ ${handlers}, encrypt_key: "" }`,
  `${handlers}\nbind: 0.0.0.0:7946`,
  'operators: /etc/operators',
])('an agent that would not start without a key is refused, with advice: %j', async (config) => {
  // The instances don't have this machine's environment.
  vi.stubEnv('TSERF_TRUSTED_NETWORK', 'true');
  onTestFinished(() => void vi.unstubAllEnvs());

  await expect(launching(config)).rejects.toMatchObject({
    message: expect.stringMatching(/needs a gossip key.*user data/),
    remedy: expect.stringMatching(/tserf setup.*encrypt_key.*trusted_network/),
  });
});

test.each([
  'tags: { role: web }',
  `${handlers}\ntrusted_network: true`,
  `${handlers}\nkeyring_file: /var/lib/tserf/keyring`,
  `${handlers}\nbind: 127.0.0.1:7946`,
  `${handlers}\nbind: "[::1]:7946"`,
])('the script has no key for %j', async (config) => {
  expect((await launching(config))?.script).not.toContain('encrypt_key');
});

test.each([
  ['keyring_file', '/var/lib/tserf/keyring'],
  ['encrypt_key', `\${env:KEY}`],
  ['encrypt_key', `\${file:/etc/gossip-key}`],
])('a key that the instances may lack gets a warning: %s: %s', async (setting, source) => {
  const userData = await launching(`${handlers}\n${setting}: ${source}`);

  expect(userData?.notices).toContainEqual(
    expect.stringContaining(`key from ${source} on the instances, and don't start without it`),
  );
});

test("the user's own key is accepted with a warning", async () => {
  const userData = await launching(`${handlers}\nencrypt_key: ${btoa('k'.repeat(32))}`);

  expect(userData?.notices).toEqual([expect.stringMatching(/user data.* can read 'encrypt_key'/)]);
});

test.each([
  [[], "'tserf@1.2.3' '@tserf/aws-tools@1.2.3'"],
  [['tserf-backup'], "'tserf@1.2.3' '@tserf/aws-tools@1.2.3' 'tserf-backup'"],
  [['tserf@2.0.0'], "'tserf@2.0.0'"],
  [['https://example.com/tserf-2.0.0.tgz'], "'https://example.com/tserf-2.0.0.tgz'"],
])('with the packages %j, a published tserf installs %s', async (packages, installed) => {
  vi.mocked(publishedRelease).mockReturnValue({ version: '1.2.3', url: '', key: '' });
  onTestFinished(() => void vi.mocked(publishedRelease).mockReset());

  expect((await launching('', { packages }))?.script).toContain(`--ignore-scripts ${installed}\n`);
});

test.each([
  ['nodename: a', {}, /agent\.yaml:1:1: 'nodename' is not a known key/],
  ['node_name: a', {}, /sets node_name, but 3 instances would share this file/],
  ['{}', { name: 'agent.json' }, /agent\.json must be a YAML file/],
  ['', { packages: [] }, /-agent needs -agent-package/],
  ['', { packages: ['tserf-backup'] }, /-agent needs -agent-package/],
  ['', { userData: 'x.sh' }, /-agent and -user-data are mutually exclusive/],
])('%j with %j is rejected', async (config, options, message) => {
  await expect(launching(config, options)).rejects.toMatchObject({
    name: 'OperationError',
    message: expect.stringMatching(message),
  });
});

test('a configuration in UTF-16 reaches the instances as text', async () => {
  const userData = await launching(Buffer.from('\ufefftags: { city: Zürich }', 'utf16le'));

  expect(userData?.script).toContain('\ntags: { city: Zürich }\n');
});

test('compressed user data stays as it is', async () => {
  const file = join(dir, 'script.gz');
  const script = gzipSync('#!/bin/sh\n');
  writeFileSync(file, script);
  const flags = { agent: undefined, 'user-data': file, 'agent-package': [], cluster: 'lab', n: 1 };

  expect(await userDataOf(tools, flags)).toMatchObject({ script });
});

test('user data that never ends is refused', async () => {
  const flags = {
    agent: undefined,
    'user-data': '/dev/zero',
    'agent-package': [],
    cluster: 'lab',
    n: 1,
  };

  await expect(userDataOf(tools, flags)).rejects.toThrow('the user data is too large');
});

test("the script installs every one of the package's units", async () => {
  const copied = /^cp -R (.*) \/etc\/systemd/m.exec(`${(await launching(''))?.script}`)?.[1];
  const units = readdirSync(new URL('../../../cli/systemd', import.meta.url)).filter((name) =>
    name.includes('.'),
  );

  expect(new Set(copied?.split(' '))).toEqual(new Set(units.map((name) => `./*${extname(name)}`)));
});
