import { expect, test } from 'vitest';
import type { Settings, SettingsLayer } from '../../../src/main/config/agent-config.js';
import { defaultConfig } from '../../../src/main/config/agent-config.js';
import { reloadConfig } from '../../../src/main/config/resolve-config.js';

const inUse = {
  ...defaultConfig,
  node: 'a',
  logLevel: 'WARN' as const,
  bind: { host: '10.0.0.5', port: 7946 },
};

async function reload(file: Settings, flags: Settings = {}) {
  const at = { line: 1, column: 2 };
  const layers: SettingsLayer[] = [
    { settings: file, origin: (path) => ({ type: 'file', path, file: 'a.yaml', at }) },
    { settings: flags, origin: () => ({ type: 'flag', flag: 'x' }) },
  ];
  const notices: string[] = [];
  const { config } = await reloadConfig(layers, inUse, (line) => notices.push(line));
  return { config, notices };
}

test('all settings are merged again, and addresses are not resolved', async () => {
  const { config, notices } = await reload(
    { log_level: 'debug', bind: 'nowhere.invalid', role: 'web', profile: 'wan' },
    { profile: 'local' },
  );

  expect(config).toMatchObject({
    logLevel: 'DEBUG',
    bind: inUse.bind,
    tags: { role: 'web' },
    profile: 'local',
  });
  expect(notices).toEqual(["Deprecation warning: 'Role' has been replaced with 'Tags'"]);
});

test('an invalid log level is reported and does not prevent other changes', async () => {
  const { config, notices } = await reload({ log_level: 'loud', leave_on_terminate: true });

  expect(config).toMatchObject({ logLevel: 'WARN', leaveOnTerminate: true });
  expect(notices).toEqual([
    'Invalid log level: LOUD. Valid log levels are: [TRACE DEBUG INFO WARN ERR] in a.yaml:1:2',
  ]);
});

test.each<[Settings, string]>([
  [{ profile: 'x' }, 'Unknown profile: x (choose lan, wan or local) in a.yaml:1:2'],
  [{ event_handlers: ['foo=x'] }, "Invalid event script: Event 'foo' invoking 'x' (expected *, "],
  [{ interface: 'nope0' }, 'Invalid network interface: route ip+net: no such network interface'],
  [{ tags: { a: 'b' }, tags_file: 'x' }, 'Tags config not allowed while using tag files'],
  [
    { handlers: [{ script: 'x', on: 'user', where: { role: '[' } }] },
    "'handlers[0].where': invalid pattern role=[: error parsing regexp: missing closing ]: `[` in a.yaml:1:2",
  ],
  [{ protocol: 9 }, "Protocol version '9' too high."],
])('%j rejects the whole reload', async (file, message) => {
  await expect(reload(file)).rejects.toThrow(message);
});
