// @module-tag ci
import { afterEach, describe, expect, test, vi } from 'vitest';
import type { Settings, SettingsLayer } from '../../src/main/config/agent-config.js';
import { defaultConfig } from '../../src/main/config/agent-config.js';
import { checkConfigFiles } from '../../src/main/config/check-files.js';
import { reloadConfig, resolveConfig } from '../../src/main/config/resolve-config.js';
import { startAgent } from '../../src/main/start-agent.js';
import { loopback } from '../loopback.js';
import { configured, local, RunningAgent, streaming } from '../running.js';

vi.setConfig({ testTimeout: 120_000 });
afterEach(() => vi.unstubAllEnvs());

const key = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=';
const handlers = 'handlers: [{ script: "true", on: user }]\n';
const refusal = /'handlers' needs a gossip key.*tserf keygen.*trusted_network: true/;

/** Starts an agent on all interfaces, unless the file says otherwise, and stops it again. */
async function start(yaml: string, flags = {}) {
  const config = await resolveConfig({ ...configured('yaml', yaml), ...flags }, () => {});
  const agent = await startAgent({
    ...config,
    bind: { ...config.bind, port: 0 },
    advertise: { host: '127.0.0.1', port: 0 },
    rpcAddr: '127.0.0.1:0',
  });
  await agent.shutdown();
  return 'started';
}

async function check(yaml: string, options = {}) {
  const [report] = await checkConfigFiles(configured('yaml', yaml).configPaths ?? [], options);
  return report;
}

describe('an agent with handlers that other machines can reach', () => {
  test.each(['', 'bind: ":7946"', 'encrypt_key: ""', 'trusted_network: false'])(
    'needs a key, at startup and in the check: %j',
    async (yaml) => {
      await expect(start(handlers + yaml)).rejects.toThrow(refusal);
      expect((await check(handlers + yaml))?.problems).toEqual([expect.stringMatching(refusal)]);
    },
  );

  test('exits if -encrypt is empty, as with an unset variable', async () => {
    const flags = { ...configured('yaml', handlers), bind: '0.0.0.0:0', encrypt: '' };
    const agent = new RunningAgent({ ...local('a'), ...flags });

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout).toMatch(refusal);
  });

  test('fails the check if its address is a reference that has no value there', async () => {
    const report = await check(`${handlers}bind: \${env:TSERF_TEST_UNSET}`);
    expect(report?.problems).toEqual([expect.stringMatching(refusal)]);
  });

  test('only gets a warning in a check for another machine, whose other files may have the key', async () => {
    expect(await check(handlers, { isForOtherHost: true })).toMatchObject({
      problems: [],
      warnings: [expect.stringMatching(refusal)],
    });
  });
});

test.each([
  `encrypt_key: ${key}`,
  'trusted_network: true',
  'bind: 127.0.0.1',
  'bind: localhost',
  `interface: ${loopback}`,
])('an agent with handlers may start with %j', async (yaml) => {
  expect(await start(handlers + yaml)).toBe('started');
  expect((await check(handlers + yaml))?.problems).toEqual([]);
  expect((await check(handlers + yaml, { isForOtherHost: true }))?.warnings).toEqual([]);
});

test('a flag or a variable can say that the network is trusted, unless the file says otherwise', async () => {
  expect(await start(handlers, { 'trusted-network': true })).toBe('started');
  vi.stubEnv('TSERF_TRUSTED_NETWORK', 'true');
  expect(await start(handlers)).toBe('started');
  await expect(start(`${handlers}trusted_network: false`)).rejects.toThrow(refusal);
});

test('operators need a key too', async () => {
  const [file] = configured('yaml', '').configPaths ?? [];
  await expect(start(`operators: ${file}\ntrust_domain: lab`)).rejects.toThrow(
    "'operators' needs a gossip key",
  );
});

test("Serf's configuration starts without a key, and warns", async () => {
  const flags = { bind: '0.0.0.0:0', advertise: '127.0.0.1', 'event-handler': ['user=true'] };
  const agent = new RunningAgent({ ...local('a'), ...flags });
  await agent.until(streaming);
  await agent.until('[WARN] agent: Without a gossip key, any machine that can reach this one');

  agent.signal('SIGINT');
  expect(await agent.exitCode).toBe(0);
});

describe('a reload that adds handlers to an agent without a key', () => {
  const inUse = { ...defaultConfig, node: 'a' };
  const reload = (settings: Settings) => {
    const layer: SettingsLayer = {
      settings: { ...settings, handlers: [{ script: 'true', on: ['user'] }] },
      origin: () => ({ type: 'flag', flag: 'x' }),
    };
    return reloadConfig([layer], inUse, () => {});
  };

  test('is refused', () => expect(reload({})).rejects.toThrow(refusal));

  test.each<Settings>([{ encrypt_key: key }, { bind: '127.0.0.1' }])(
    'is refused with %j, which needs a restart',
    (settings) => expect(reload(settings)).rejects.toThrow('a new key or address needs a restart'),
  );

  test('works on a trusted network', async () => {
    expect((await reload({ trusted_network: true })).config.handlers).toHaveLength(1);
  });
});
