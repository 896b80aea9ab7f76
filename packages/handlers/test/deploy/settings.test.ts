import { readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { StepError } from '@tserf/rollout';
import { beforeEach, expect, test } from 'vitest';
import { type AppOptions, optionsSchema } from '../../src/deploy/app/options.js';
import type { Release } from '../../src/deploy/app/release.js';
import { AppSettings, environmentOf } from '../../src/deploy/app/settings.js';
import type { AppFiles } from '../../src/deploy/create-app.js';
import { testDir } from '../shared/files.js';
import { appContext, appFiles } from './app-context.js';

let dir: string;
let secrets: Record<string, string>;
let state: AppFiles;
beforeEach(async () => {
  dir = testDir();
  state = await appFiles(dir);
  secrets = { PASSWORD: 'first-password' };
});

/** Opens the settings as they would be after a reload with these options. */
function open(options: object = {}): AppSettings {
  const defaults = { run: './shop', shared: [], env: { GREETING: 'hello' } };
  const { shop } = optionsSchema.parse({ apps: { shop: { ...defaults, ...options } } }).apps;
  return new AppSettings(appContext({ secrets }), shop as AppOptions, state.settings);
}

function release(version: string): Release {
  return { version, content: {}, location: { runtime: 'systemd' } };
}

async function start(settings: AppSettings, version: string): Promise<void> {
  await settings.activate(await settings.desired(release(version)), undefined);
}

async function rollBack(settings: AppSettings, version: string) {
  await settings.restore(await settings.lastHealthy(release(version)));
  return settings.of(release(version));
}

async function startHealthy(settings: AppSettings, version: string): Promise<void> {
  await start(settings, version);
  await settings.confirm();
}

test("a release's own settings come back with it, and are never pending", async () => {
  const settings = open();
  const defined = (version: string, CURRENCY: string) => ({
    ...release(version),
    definition: { env: { CURRENCY }, health: `check ${version}` },
  });
  await settings.activate(await settings.desired(defined('1', 'EUR')), undefined);
  await settings.confirm();
  await settings.activate(await settings.desired(defined('2', 'USD')), undefined);
  expect(settings.inEffect.health?.command).toBe('check 2');

  await rollBack(settings, '1');
  state = await appFiles(dir);

  expect(open().active?.env).toEqual({ CURRENCY: 'EUR', GREETING: 'hello' });
  expect(open().inEffect.health?.command).toBe('check 1');
  expect(await open().pendingChange()).toBeUndefined();
});

test('a change is pending until the app restarts, and is reported without its value', async () => {
  expect(await open().pendingChange()).toContain('its settings are unknown');
  await startHealthy(open(), '1');
  expect(await open().pendingChange()).toBeUndefined();

  secrets['PASSWORD'] = 'second-password';
  const changed = open({ run: './shop --fast', env: { COLOR: 'red' } });

  expect(await changed.pendingChange()).toBe(
    `restart pending: 'run', env COLOR, env GREETING, secret PASSWORD changed (run "tserf deploy restart shop")`,
  );
  await start(changed, '1');
  expect(await changed.pendingChange()).toBeUndefined();
});

test('the advice to restart names the secrets that the app would lose', async () => {
  await startHealthy(open(), '1');

  secrets = {};

  expect(await open().pendingChange()).toContain('to start it without PASSWORD');
});

test('a failed restart restores the settings that were healthy, so the change stays pending', async () => {
  await startHealthy(open(), '1');
  secrets['PASSWORD'] = 'wrong-password';
  const settings = open({ run: './broken' });

  // After an agent crash, a step runs twice.
  await start(settings, '1');
  await start(settings, '1');

  expect(await rollBack(settings, '1')).toMatchObject({
    run: { web: './shop' },
    secrets: { PASSWORD: 'first-password' },
  });
  expect(await settings.pendingChange()).toContain('secret PASSWORD');
  expect(await settings.lacksDueSecrets()).toBe(true);

  await start(settings, '1');
  expect(await settings.lacksDueSecrets()).toBe(false);
});

test('undoing a deploy restores the settings of the previous version; a later rollback uses the current ones', async () => {
  await startHealthy(open(), '1');
  const settings = open({ run: './shop2' });
  await startHealthy(settings, '2');

  expect((await rollBack(settings, '1')).run).toEqual({ web: './shop' });
  expect((await settings.desired(release('1'))).run).toEqual({ web: './shop2' });
});

test('the file is private, and forgets the secrets of older versions', async () => {
  await startHealthy(open(), '1');
  secrets['PASSWORD'] = 'second-password';
  for (const version of ['2', '3']) await startHealthy(open(), version);

  const path = join(dir, 'settings-shop.json');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(readFileSync(path, 'utf8')).not.toContain('first-password');
});

test('errors mask current and previous secrets, including individual lines of a multiline secret', async () => {
  const settings = open();
  await startHealthy(settings, '1');
  secrets['PASSWORD'] = 'first-password-2';
  secrets['KEY'] = 'line one\nline two';
  const error = new StepError('bad first-password', 'first-password-2 and line two');

  await expect(settings.masking.masked(Promise.reject(error))).rejects.toMatchObject({
    message: 'bad ***',
    output: '*** and ***',
  });
});

test('a secret overrides a variable of the same name', async () => {
  const settings = await open({ env: { PASSWORD: 'default' } }).desired(release('1'));

  expect(environmentOf('shop', settings)).toMatchObject({
    PASSWORD: 'first-password',
    DEPLOY_APP: 'shop',
    DEPLOY_VERSION: '1',
  });
});

test("Python's output is unbuffered, unless `env` says otherwise", async () => {
  const valueWith = async (env: Record<string, string>) =>
    environmentOf('shop', await open({ env }).desired(release('1')))['PYTHONUNBUFFERED'];

  expect([await valueWith({}), await valueWith({ PYTHONUNBUFFERED: '' })]).toEqual(['1', '']);
});

test('a restart without a secret also deletes it from the settings of the previous version', async () => {
  await startHealthy(open(), '1');
  await startHealthy(open(), '2');
  delete secrets['PASSWORD'];
  await startHealthy(open(), '2');

  expect(readFileSync(join(dir, 'settings-shop.json'), 'utf8')).not.toContain('first-password');
});

test('a new health check applies at once, unless the app still has its old options', async () => {
  const health = { http: 'http://127.0.0.1:1/', max_response_time: '1.5s', status: [200, '3xx'] };
  const started = open({ health });
  await startHealthy(started, '1');
  state = await appFiles(dir);

  expect(open({ health: 'new' }).inEffect.health?.command).toBe('new');
  expect(await open({ health: 'new' }).pendingChange()).toBeUndefined();
  expect(open({ health: 'new', port: 2 }).inEffect).toStrictEqual(started.inEffect);
});

test('masking a line does not read the file', async () => {
  await startHealthy(open(), '1');
  delete secrets['PASSWORD'];
  rmSync(join(dir, 'settings-shop.json'));

  expect((await open().masking.masker())('first-password')).toBe('***');
});

test('a check that has passed stays in effect when another change is pending', async () => {
  await startHealthy(open({ health: './old' }), '1');
  const changed = open({ health: './new' });
  await changed.confirmCheck(changed.active, changed.inEffect.health);

  expect(open({ health: './new', env: {} }).inEffect).toEqual(changed.inEffect);
});

test('a variable that a secret overrides is reported as ineffective, not as pending', async () => {
  await startHealthy(open({ env: { PASSWORD: 'old' } }), '1');

  const changed = open({ env: { PASSWORD: 'new' } });

  expect(await changed.pendingChange()).toBeUndefined();
  expect(await changed.overridden()).toContain('env PASSWORD has no effect');
});
