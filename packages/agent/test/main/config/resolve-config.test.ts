import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { homedir, hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  type AgentConfig,
  defaultConfig,
  settingRows,
} from '../../../src/main/config/agent-config.js';
import type { AgentFlags } from '../../../src/main/config/flags.js';
import { readSettings, resolveConfig } from '../../../src/main/config/resolve-config.js';
import { loopback } from '../../loopback.js';

let dir: string;
beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-resolve-'));
});
afterAll(() => rm(dir, { recursive: true }));

async function resolve(
  flags: AgentFlags,
  ...files: object[]
): Promise<{ config: AgentConfig; notices: string[] }> {
  const configPaths: string[] = [];
  for (const [index, file] of files.entries()) {
    const path = join(dir, `${index}`);
    await writeFile(path, JSON.stringify(file));
    configPaths.push(path);
  }
  const notices: string[] = [];
  const config = await resolveConfig({ ...flags, configPaths }, (line) => notices.push(line));
  return { config, notices };
}

test('without flags or files, all values are defaults and the node is named after the host', async () => {
  expect(await resolve({})).toEqual({
    config: { ...defaultConfig, node: hostname() },
    notices: [],
  });
});

test('a protocol below 1 does not override the protocol from an earlier source', async () => {
  const { config } = await resolve({ protocol: -1 }, { protocol: 4 }, { protocol: -2 });

  expect(config.protocol).toBe(4);
});

test('an agent asks to be watched only if the environment or a setting says so, and the setting wins', async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  expect((await resolve({})).config.crashWatch).toBe(false);

  vi.stubEnv('TSERF_CRASH_WATCH', 'true');

  expect((await resolve({})).config.crashWatch).toBe(true);
  expect((await resolve({}, { crash_watch: false })).config.crashWatch).toBe(false);
});

test.each(['TSERF_CRASH_WATCH', 'TSERF_EPHEMERAL'])('%s=1 is refused', async (variable) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv(variable, '1');

  await expect(resolve({})).rejects.toThrow(`$${variable} must be 'true' or 'false', got '1'`);
});

test('warnings are printed before the first error', async () => {
  const notices: string[] = [];
  const starting = resolveConfig({ role: 'web', 'log-level': 'loud' }, (line) =>
    notices.push(line),
  );

  await expect(starting).rejects.toThrow('Invalid log level: LOUD');
  expect(notices).toEqual(["Deprecation warning: 'Role' has been replaced with 'Tags'"]);
});

test('startup reports all invalid values, each with its position', async () => {
  const path = join(dir, 'wrong.yaml');
  await writeFile(
    path,
    'log_level: loud\nprofile: moon\nretry_interval: 5s\nreconnect_interval: -1s',
  );

  const starting = resolveConfig({ configPaths: [path] }, () => {});

  await expect(starting).rejects.toMatchObject({
    problems: [
      expect.stringMatching(/^Unknown profile: moon.* in .*wrong\.yaml:2/),
      expect.stringMatching(/^'reconnect_interval' must not be negative: -1s in .*wrong\.yaml:4/),
      expect.stringMatching(/^Invalid log level: LOUD.* in .*wrong\.yaml:1/),
    ],
  });
});

describe('precedence', () => {
  test('flags override files, and later files override earlier ones', async () => {
    const { config } = await resolve(
      { node: 'flag', 'log-level': 'err' },
      { node_name: 'one', profile: 'wan', protocol: 3 },
      { node_name: 'two', log_level: 'debug', protocol: 4 },
    );

    expect(config).toMatchObject({ node: 'flag', logLevel: 'ERR', profile: 'wan', protocol: 4 });
  });

  test('lists are appended: files in their order, then flags', async () => {
    const { config } = await resolve(
      { join: ['c', 'a'], 'retry-join': ['z'] },
      { start_join: ['a'] },
      { start_join: ['b'], retry_join: ['y'] },
    );

    expect(config.startJoin).toEqual(['a', 'b', 'c', 'a']);
    expect(config.retryJoin).toEqual(['y', 'z']);
  });

  test('tags are merged by name, and -role replaces the tag role', async () => {
    const { config, notices } = await resolve(
      { tag: ['a=1', 'a=2=3', 'empty=', 'role=x'], role: 'web' },
      { tags: { a: '0', b: '4' } },
    );

    expect(config.tags).toEqual({ a: '2=3', b: '4', empty: '', role: 'web' });
    expect(notices).toEqual(["Deprecation warning: 'Role' has been replaced with 'Tags'"]);
  });

  test('a later false does not replace true', async () => {
    const { config } = await resolve(
      { replay: false },
      { replay_on_join: true, leave_on_terminate: true },
      { leave_on_terminate: false },
    );

    expect(config).toMatchObject({ replayOnJoin: true, leaveOnTerminate: true });
  });

  test('only the flag changes compression', async () => {
    expect((await resolve({}, { enable_compression: false })).config.compression).toBe(true);
    expect(
      (await resolve({ 'disable-compression': true }, { enable_compression: true })).config
        .compression,
    ).toBe(false);
  });

  test.each([
    [{}, 30_000, 5_000],
    [{ retry_interval: '0s', broadcast_timeout: '' }, 30_000, 5_000],
    [{ retry_interval: '2m', broadcast_timeout: '1500ms' }, 120_000, 1_500],
    [{ retry_interval: '-1h', broadcast_timeout: '999ms' }, 1_000, 1_000],
  ])('durations of %j', async (file, retryIntervalMs, broadcastTimeoutMs) => {
    expect((await resolve({}, file)).config).toMatchObject({ retryIntervalMs, broadcastTimeoutMs });
  });
});

describe('addresses', () => {
  test.each([
    ['127.0.0.1', { host: '127.0.0.1', port: 7946 }],
    ['127.0.0.1:9000', { host: '127.0.0.1', port: 9000 }],
    ['127.0.0.1:0', { host: '127.0.0.1', port: 0 }],
    ['[::1]', { host: '::1', port: 7946 }],
    ['[::1]:9000', { host: '::1', port: 9000 }],
    ['localhost:9000', { host: '127.0.0.1', port: 9000 }],
    [':9000', { host: '', port: 9000 }],
  ])('%s', async (text, endpoint) => {
    expect((await resolve({ bind: text })).config.bind).toEqual(endpoint);
    expect((await resolve({ advertise: text })).config.advertise).toEqual(endpoint);
  });

  test('the address of an interface is used with the configured port, and printed', async () => {
    const { config, notices } = await resolve({ iface: loopback, bind: '0.0.0.0:9000' });

    expect(config.bind).toEqual({ host: '127.0.0.1', port: 9000 });
    expect(notices).toEqual([`Using interface '${loopback}' address '127.0.0.1'`]);
  });

  test('an address of the interface is used without a notice', async () => {
    const { config, notices } = await resolve({ iface: loopback, bind: '127.0.0.1:9000' });

    expect(config.bind).toEqual({ host: '127.0.0.1', port: 9000 });
    expect(notices).toEqual([]);
  });
});

/** A non-default value for each setting type. */
const samples: Readonly<Record<string, unknown>> = {
  text: 'x',
  file: 'x',
  address: '127.0.0.1:9000',
  integer: 4,
  duration: '90s',
  boolean: true,
  texts: ['user=x'],
  tags: { a: 'b' },
  handlers: [{ script: 'x', on: 'user' }],
  tokens: [{ name: 'ci', sha256: 'a'.repeat(64), permissions: ['read'] }],
  disable_log_sharing: false,
  // These accept only certain strings.
  encrypt_key: 'YWJj',
  interface: loopback,
  'mdns.interface': loopback,
  syslog_facility: 'LOCAL1',
  http_addr: '127.0.0.1:7380',
  health_addr: '127.0.0.1:7381',
};

const withField = settingRows.filter(([key, { field }]) => field && key !== 'enable_compression');

test.each(withField)(
  '%s in a file sets its field, and its flag does the same',
  async (key, row) => {
    const { field = '', type, choices, flag } = row;
    const noKeys = join(dir, 'no-keys');
    await writeFile(noKeys, '');
    // These settings depend on each other and must refer to existing files.
    const orders = { operators: noKeys, revoked_keys: noKeys, trust_domain: 'x', audit_log: 'x' };
    const value = choices?.at(-1) ?? samples[key] ?? samples[type];
    const [outer = '', inner] = key.split('.');
    const file =
      inner === undefined ? { [key]: value } : { discover: 'x', [outer]: { [inner]: value } };
    const fieldOf = (config: AgentConfig) => config[field as keyof AgentConfig];

    const fromFile = fieldOf((await resolve({}, key in orders ? orders : file)).config);

    expect(fromFile).toBeDefined();
    expect(fromFile).not.toEqual(fieldOf({ ...defaultConfig, node: hostname() }));
    if (flag === undefined) return;
    const given = type === 'tags' ? ['a=b'] : value;
    const flags = { [flag.split('=')[0] ?? '']: given, ...(inner && { discover: 'x' }) };
    expect(fieldOf((await resolve(flags)).config)).toEqual(fromFile);
  },
);

test('a leading ~ in a file is expanded in paths, and nowhere else', async () => {
  const path = join(dir, 'home.yaml');
  await writeFile(
    path,
    'data_dir: ~/state\noperators: ~/operators\nrole: ~/web\nhandlers: [use: ~/greeter.js]\n',
  );

  expect(await readSettings({ configPaths: [path] })).toMatchObject({
    data_dir: `${homedir()}/state`,
    operators: `${homedir()}/operators`,
    role: '~/web',
    handlers: [{ use: `${homedir()}/greeter.js` }],
  });
});
