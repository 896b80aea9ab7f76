import {
  chmodSync,
  chownSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { runCommand } from '../../src/system/processes/run-command.js';
import { rootRefusal, untrustedPart } from '../../src/system/root-trust.js';

const root = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-root-trust-')));
afterAll(() => rmSync(root, { recursive: true }));
const stranger = 54_321;

/** Creates a directory with the executable `code`, and returns the path of that file. */
function codeIn(name: string, dirMode = 0o755, fileMode = 0o755): string {
  const file = join(root, name, 'code');
  mkdirSync(join(root, name));
  writeFileSync(file, '#!/bin/sh\necho ran\n');
  chmodSync(join(root, name), dirMode);
  chmodSync(file, fileMode);
  return file;
}

/** Returns the rule as a new process would have it. */
async function freshRule() {
  vi.resetModules();
  return import('../../src/system/root-trust.js');
}

// Only root can create files for another user.
describe.runIf(process.getuid?.() === 0)('root does not trust', () => {
  test('a file that anybody else may write, or whose directory they may write', () => {
    const open = codeIn('open-file', 0o755, 0o666);
    const shared = codeIn('shared', 0o775);
    chownSync(join(root, 'shared'), 0, stranger);

    expect(rootRefusal(open)).toContain(`every user can modify ${open}`);
    expect(untrustedPart(codeIn('open-dir', 0o777))).toBe(join(root, 'open-dir'));
    expect(rootRefusal(shared)).toContain(`the group ${stranger} can modify ${root}/shared `);
    expect(rootRefusal(codeIn('closed'))).toBeUndefined();
  });

  test('anything that another user owns, whatever the mode', () => {
    const file = codeIn('owned', 0o755, 0o444);
    chownSync(file, stranger, 0);

    expect(rootRefusal(file)).toContain(`the user ${stranger} can modify ${file}`);
  });

  test('a name in a directory such as /tmp, unless root has taken it', () => {
    const file = codeIn('sticky', 0o1777);
    symlinkSync(file, `${file}-link`);
    lchownSync(`${file}-link`, stranger, stranger);

    expect(untrustedPart(file)).toBeUndefined();
    expect(untrustedPart(`${file}-missing`)).toBe(`${file}-missing`);
    expect(untrustedPart(`${file}-link`)).toBe(`${file}-link`);
  });

  test('a safe file that is reached through a link which others can replace', () => {
    codeIn('safe');
    codeIn('app', 0o777);
    symlinkSync('../safe', join(root, 'app/current'));
    symlinkSync(join(root, 'app/current'), join(root, 'indirect'));
    symlinkSync('safe', join(root, 'direct'));

    expect(untrustedPart(join(root, 'indirect/code'))).toBe(join(root, 'app'));
    expect(untrustedPart(`${root}/indirect/../safe/code`)).toBe(join(root, 'app'));
    expect(untrustedPart(join(root, 'direct/code'))).toBeUndefined();
  });

  test('a user, unless they ran sudo', async () => {
    const file = codeIn('of-admin', 0o755, 0o664);
    chownSync(file, stranger, stranger);
    onTestFinished(() => void vi.unstubAllEnvs());

    vi.stubEnv('SUDO_UID', `${stranger}`).stubEnv('SUDO_GID', `${stranger}`);
    expect((await freshRule()).rootRefusal(file)).toBeUndefined();
    vi.stubEnv('SUDO_UID', '54322').stubEnv('SUDO_GID', `${stranger}`);
    expect((await freshRule()).rootRefusal(file)).toBeDefined();
  });

  test('a user, unless they can change the running program anyway', async () => {
    const node = codeIn('nvm');
    const plugin = codeIn('project');
    for (const file of [node, plugin]) chownSync(file, stranger, stranger);
    const { execPath } = process;
    onTestFinished(() => void Object.assign(process, { execPath }));

    process.execPath = node;

    expect((await freshRule()).rootRefusal(plugin)).toBeUndefined();
  });

  test("a hook that starts with the path of another user's file", async () => {
    const file = codeIn('hooks');
    const options = { signal: new AbortController().signal, timeoutMs: 60_000 };
    const inDir = { ...options, dir: join(root, 'hooks') };
    expect(await runCommand('./code now', inDir)).toBe('ran\n');

    chownSync(file, stranger, stranger);

    for (const command of ['./code now', `"${file}"; true`, `'${file}'`, [file, 'now']])
      await expect(runCommand(command, inDir)).rejects.toThrow(`can modify ${file}`);
  });
});
