import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { handlerConfig } from '../../../src/handlers/handler-config.js';
import { handlerSchema } from '../../../src/handlers/handler-schema.js';
import { settingRows } from '../../../src/main/config/agent-config.js';
import { handlerEntry } from '../../../src/main/config/effective-settings.js';
import type { AgentFlags } from '../../../src/main/config/flags.js';
import { resolveConfig } from '../../../src/main/config/resolve-config.js';
import { type ShowOptions, showConfig } from '../../../src/main/config/show-config.js';
import { loopback } from '../../loopback.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-show-'));
});
afterEach(() => rm(dir, { recursive: true }));

async function write(name: string, text: string): Promise<string> {
  await writeFile(join(dir, name), text);
  return join(dir, name);
}

let notices: string[];
const show = (flags: AgentFlags, options: Partial<ShowOptions> = {}): Promise<string> => {
  notices = [];
  const notice = (line: string) => void notices.push(line);
  return showConfig(flags, { format: 'yaml', showsSecrets: false, notice, ...options });
};

describe('every value is shown with its origin', () => {
  test('a file, a flag, the host or the default', async () => {
    const file = await write('a.yaml', 'profile: wan\nlog_level: debug\nretry_interval: 5m');

    const lines = (await show({ configPaths: [file], 'log-level': 'warn' })).split('\n');

    expect(lines).toContain(
      `node_name: ${hostname()} # name of this host, or the one saved in data_dir`,
    );
    expect(lines).toContain(`profile: wan # ${file}:1:1`);
    expect(lines).toContain('log_level: WARN # -log-level');
    expect(lines).toContain(`retry_interval: 5m0s # ${file}:3:1`);
    expect(lines).toContain('broadcast_timeout: 5s # default');
    expect(lines).toContain('start_join: [] # default');
    expect(lines).toContain('tags: {} # default');
  });

  test('each tag and each list item', async () => {
    const one = await write('1.json', '{"tags":{"a":"1","b":"2"},"start_join":["x"]}');
    const two = await write('2.yaml', 'tags: {b: 1.10}\nstart_join:\n- y\n- z\n');
    const flags = { configPaths: [one, two], tag: ['c=3'], join: ['w'], role: 'web' };

    const shown = await show(flags);

    expect(shown).toContain(
      `tags:\n  a: "1" # ${one}:1:10\n  b: "1.10" # ${two}:1:8\n  c: "3" # -tag\n  role: web # -role\n`,
    );
    expect(shown).toContain(
      `start_join:\n  - x # ${one}:1:41\n  - y # ${two}:3:3\n  - z # ${two}:4:3\n  - w # -join\n`,
    );
    expect(notices).toEqual(["Deprecation warning: 'Role' has been replaced with 'Tags'"]);
  });

  test('an address of an interface', async () => {
    expect(await show({ iface: loopback })).toContain('\nbind: 127.0.0.1:7946 # -iface\n');
  });

  test('compression, which only the flag changes', async () => {
    const file = await write('a.yaml', 'enable_compression: true');

    expect(await show({ configPaths: [file] })).toContain('enable_compression: true # default');
    expect(await show({ configPaths: [file], 'disable-compression': true })).toContain(
      'enable_compression: false # -disable-compression',
    );
  });

  test('in JSON, by their paths', async () => {
    const file = await write('a.yaml', 'tags: {a: b}\nretry_join: [x]');

    const { settings, origins } = JSON.parse(
      await show({ configPaths: [file] }, { format: 'json' }),
    );

    expect(settings).toMatchObject({ tags: { a: 'b' }, retry_join: ['x'], profile: 'lan' });
    expect(origins).toMatchObject({
      'tags.a': `${file}:1:8`,
      'retry_join.0': `${file}:2:14`,
      profile: 'default',
    });
  });
});

describe('secrets', () => {
  const flags = { encrypt: 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=', 'rpc-auth': 'token' };

  test('are hidden', async () => {
    const shown = await show(flags);

    expect(shown).not.toContain('HvY8');
    expect(shown).not.toMatch(/token\b/);
    expect(shown).toContain('rpc_auth: (hidden, see -show-secrets) # -rpc-auth');
  });

  test('in plugin options are also hidden', async () => {
    const options = `{ '~standard': { validate: (value) => ({ value }) } }`;
    await write('chat.mjs', `export default { name: 'chat', onUser() {}, options: ${options} };`);
    const file = await write('a.yaml', 'handlers: [{ use: ./chat.mjs, with: { token: hush } }]');

    const shown = await show({ configPaths: [file] });
    const withSecrets = await show({ configPaths: [file] }, { showsSecrets: true });

    expect(shown).toContain('with: (hidden, see -show-secrets)');
    expect(shown).not.toContain('hush');
    expect(parse(withSecrets).handlers).toMatchObject([
      { use: join(dir, 'chat.mjs'), with: { token: 'hush' } },
    ]);
  });

  test('are shown on request', async () => {
    const shown = await show(flags, { showsSecrets: true });

    expect(parse(shown)).toMatchObject({ encrypt_key: flags.encrypt, rpc_auth: 'token' });
  });

  test('without a value are not hidden', async () => {
    expect(await show({})).toContain('rpc_auth: "" # default');
  });
});

test('the output is an equivalent configuration file', async () => {
  const flags: AgentFlags = {
    node: '007',
    tag: ['version=1.10', 'on=yes', 'empty='],
    iface: loopback,
    protocol: 4,
    advertise: '[::1]:5',
    join: ['10.0.0.5'],
    'retry-join': ['a', 'b'],
    'retry-max': 3,
    'retry-interval': '90s',
    replay: true,
    profile: 'wan',
    'log-level': 'err',
    'rpc-auth': '1_000',
    'keyring-file': 'k.json',
    'broadcast-timeout': '1.5s',
    'mdns-disable-ipv6': true,
  };
  const config = await resolveConfig(flags, () => {});

  const file = await write('shown.yaml', await show(flags, { showsSecrets: true }));

  // `interface` is shown as the address that it selected.
  expect(await resolveConfig({ configPaths: [file] }, () => {})).toEqual({
    ...config,
    mdnsInterface: undefined,
  });
});

test('a configuration that fails only at startup is shown with a notice', async () => {
  await show({ tag: ['a=b'], 'tags-file': 'x' });

  expect(notices).toEqual([
    expect.stringMatching(
      /^An agent would not start with this configuration: Tags config not allowed while using tag/,
    ),
  ]);
});

test('an invalid configuration is not shown', async () => {
  await expect(show({ profile: 'x' })).rejects.toThrow('Unknown profile: x');
});

test('every setting that has a field is shown', async () => {
  const { settings } = JSON.parse(await show({ discover: 'x' }, { format: 'json' }));

  for (const [key, { field }] of settingRows) {
    const [outer = '', inner] = key.split('.');
    const shown = (inner === undefined ? settings : settings[outer]) ?? {};
    expect(Object.hasOwn(shown, inner ?? key), key).toBe(field !== undefined);
  }
});

test.each(['signed', 'thread'])('a handler that is shown keeps %s: true', (key) => {
  const handler = handlerConfig({ use: './plugin.js', [key]: true });

  expect(handlerConfig(handlerSchema.parse(handlerEntry(handler)))).toEqual(handler);
});

test("a plugin's options are shown as they are written, so that they mean the same", async () => {
  const schema =
    "{ '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } }";
  await write('a.mjs', `export default { name: 'a', options: ${schema}, onUser() {} }`);
  const options = '{ ratio: 0.90, list: [007, "1.10"] }';
  const file = await write('a.yaml', `handlers: [{ use: ./a.mjs, with: ${options} }]`);

  const text = await show({ configPaths: [file] }, { showsSecrets: true });

  expect(text).toMatch(/ratio: 0\.90\s+list:\s+- 007\s+- "1\.10"/);
});
