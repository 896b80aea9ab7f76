import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { StepError } from '@tserf/rollout';
import { beforeEach, expect, test } from 'vitest';
import { AppSettings, environmentOf } from '../../src/deploy/app/settings.js';
import { testDir } from '../shared/files.js';
import { appContext } from './app-context.js';

let dir: string;
let secrets: Record<string, string>;
beforeEach(() => {
  dir = testDir();
  secrets = { PASSWORD: 'first-password' };
});

/** Opens the settings as they would be after a reload with these options. */
function open(options: object = {}): AppSettings {
  const defaults = { run: './shop', shared: [], env: { GREETING: 'hello' } };
  return new AppSettings(appContext(dir, { secrets }), { ...defaults, ...options });
}

async function startHealthy(settings: AppSettings, version: string): Promise<void> {
  await settings.activate(version, {});
  await settings.confirm();
}

test('a change is pending until the app restarts, and is reported without its value', async () => {
  expect(await open().pendingChange()).toBeUndefined();
  await startHealthy(open(), '1');
  expect(await open().pendingChange()).toBeUndefined();

  secrets['PASSWORD'] = 'second-password';
  const changed = open({ run: './shop --fast', env: { COLOR: 'red' } });

  expect(await changed.pendingChange()).toBe(
    `restart pending: 'run', env COLOR, env GREETING, secret PASSWORD changed (run "tserf deploy restart shop")`,
  );
  await changed.activate('1', {});
  expect(await changed.pendingChange()).toBeUndefined();
});

test('a failed restart restores the settings that were healthy, so the change stays pending', async () => {
  await startHealthy(open(), '1');
  secrets['PASSWORD'] = 'wrong-password';
  const settings = open({ run: './broken' });

  // After an agent crash, a step runs twice.
  await settings.activate('1', {});
  await settings.activate('1', {});

  expect(await settings.activate('1', { isRollingBack: true })).toMatchObject({
    run: './shop',
    secrets: { PASSWORD: 'first-password' },
  });
  expect(await settings.pendingChange()).toContain('secret PASSWORD');
});

test('undoing a deploy restores the settings of the previous version; a later rollback uses the current ones', async () => {
  await startHealthy(open(), '1');
  const settings = open({ run: './shop2' });
  await startHealthy(settings, '2');

  expect((await settings.activate('1', { isRollingBack: true })).run).toBe('./shop');
  expect((await settings.activate('1', {})).run).toBe('./shop2');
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

  await expect(settings.masked(Promise.reject(error))).rejects.toMatchObject({
    message: 'bad ***',
    output: '*** and ***',
  });
});

test('a secret overrides a variable of the same name', async () => {
  const settings = await open({ env: { PASSWORD: 'default' } }).desired('1');

  expect(environmentOf('shop', settings)).toEqual({
    PASSWORD: 'first-password',
    DEPLOY_APP: 'shop',
    DEPLOY_VERSION: '1',
  });
});

test('a restart without a secret also deletes it from the settings of the previous version', async () => {
  await startHealthy(open(), '1');
  await startHealthy(open(), '2');
  delete secrets['PASSWORD'];
  await startHealthy(open(), '2');

  expect(readFileSync(join(dir, 'settings-shop.json'), 'utf8')).not.toContain('first-password');
});
