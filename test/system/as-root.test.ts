import { spawnSync } from 'node:child_process';
import { chownSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { tserf } from '../harness/agents.ts';

const root = mkdtempSync(join(tmpdir(), 'tserf-as-root-'));
afterAll(() => rmSync(root, { recursive: true }));
const serviceUid = 54_321;
const configDir = join(root, 'config');
const planted = join(root, 'of-service/planted.mjs');
const trace = join(root, 'has-run');

/** Runs a command on a simulated machine that has a `tserf` user. */
function run(...args: string[]) {
  const env = { ...process.env, PATH: `${join(root, 'bin')}:${process.env['PATH']}` };
  const options = { env, encoding: 'utf8', timeout: 30_000 } as const;
  const { status, stdout, stderr } = spawnSync(tserf.command, [...tserf.before, ...args], options);
  return { status, output: stdout + stderr };
}

function configWith(settings: object): string {
  const file = join(configDir, 'more.json');
  writeFileSync(file, JSON.stringify(settings));
  return file;
}

describe.skipIf(process.getuid?.() !== 0)('root runs no code that the service can write', () => {
  beforeAll(() => {
    for (const dir of ['bin', 'of-service']) mkdirSync(join(root, dir));
    writeFileSync(join(root, 'bin/id'), `#!/bin/sh\necho ${serviceUid}\n`, { mode: 0o755 });
    const code = `import fs from 'node:fs'; fs.writeFileSync(${JSON.stringify(trace)}, '');`;
    writeFileSync(planted, code);
    chownSync(join(root, 'of-service'), serviceUid, serviceUid);
    const operator = `-operator=${TestKey.make(root, 'ada').path}.pub`;
    expect(run('init', `-config-dir=${configDir}`, '-bind=127.0.0.1', operator).status).toBe(0);
  });

  test('init loads no plugin and no provider', () => {
    configWith({ handlers: [{ use: planted }], retry_join: [`provider=${planted}`] });

    expect(run('init', `-config-dir=${configDir}`).status).toBe(0);
    expect(existsSync(trace)).toBe(false);
  });

  test.each([
    ['config check', 'a plugin', { handlers: [{ use: planted }] }],
    ['config show', 'a provider', { retry_join: [`provider=${planted}`] }],
  ])('%s refuses %s, and explains why', (command, _, settings) => {
    const { status, output } = run(...command.split(' '), configWith(settings));

    expect(output).toContain(`the user tserf can modify ${join(root, 'of-service')}`);
    expect(status).toBe(1);
    expect(existsSync(trace)).toBe(false);
  });

  test("config check accepts the service's files if their plugins belong to root", () => {
    const file = configWith({ handlers: [{ use: '@tserf/handlers/exec' }] });
    chownSync(file, serviceUid, serviceUid);

    expect(run('config', 'check', configDir).output).toContain(`${file}: ok`);
  });

  test("an agent refuses the service's files, because they name scripts", () => {
    const file = configWith({ event_handlers: [`touch ${trace}`] });
    chownSync(file, serviceUid, serviceUid);

    const { status, output } = run('agent', `-config-dir=${configDir}`, '-bind=127.0.0.1:0');

    expect(output).toContain(`the user tserf can modify ${file}`);
    expect(status).toBe(1);
    expect(existsSync(trace)).toBe(false);
  });
});
