import { execFileSync } from 'node:child_process';
import * as files from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { FileDraft, type NewContent } from '../../src/config-push/draft.js';

vi.mock('node:fs/promises', async (original) => {
  const actual = await original<typeof files>();
  return { ...actual, rename: vi.fn(actual.rename), appendFile: vi.fn(actual.appendFile) };
});

let dir: string;
beforeEach(async () => {
  dir = await files.mkdtemp(join(tmpdir(), 'tserf-draft-'));
});
afterEach(() => files.rm(dir, { recursive: true }));

async function replace(path: string, attributes: Partial<NewContent> = {}): Promise<void> {
  const host = { dir, signal: new AbortController().signal };
  const draft = await FileDraft.write(path, { content: Buffer.from('new'), ...attributes }, host);
  await draft.replaceTarget().finally(() => draft.discard());
}

const refuseRename = (code: string) =>
  vi.mocked(files.rename).mockRejectedValueOnce(Object.assign(new Error(), { code }));

test('replaces a file atomically, and keeps its mode and a symbolic link', async () => {
  const path = join(dir, 'app.conf');
  const link = join(dir, 'link');
  await files.writeFile(path, 'old');
  await files.chmod(path, 0o4640);
  await files.symlink(path, link);
  const { ino } = await files.stat(path);

  await replace(link);

  expect(await files.readlink(link)).toBe(path);
  expect(await files.readFile(path, 'utf8')).toBe('new');
  expect(await files.stat(path)).toMatchObject({ mode: 0o100640 });
  expect((await files.stat(path)).ino).not.toBe(ino);
  expect((await files.readdir(dir)).sort()).toEqual(['app.conf', 'link']);
});

test('refuses a dangling link, and keeps it', async () => {
  const link = join(dir, 'link');
  await files.symlink('/nonexistent/app.conf', link);

  await expect(replace(link)).rejects.toThrow(
    `${link} is a link to /nonexistent/app.conf, which does not exist`,
  );

  expect(await files.readdir(dir)).toEqual(['link']);
});

test('writes in place if the file is mounted into a container', async () => {
  const path = join(dir, 'app.conf');
  await files.writeFile(path, 'a longer old content');
  const { ino } = await files.stat(path);
  refuseRename('EBUSY');

  await replace(path, { mode: 0o600 });

  expect(await files.readFile(path, 'utf8')).toBe('new');
  expect(await files.stat(path)).toMatchObject({ ino, mode: 0o100600 });
  expect(await files.readdir(dir)).toEqual(['app.conf']);
});

test('a file that is written in place keeps its content when the disk is full', async () => {
  const path = join(dir, 'app.conf');
  const longer = { content: Buffer.from('a longer content') };
  await files.writeFile(path, 'old');
  vi.mocked(files.appendFile).mockImplementationOnce(async () => {
    await files.appendFile(path, 'a part');
    throw Object.assign(new Error('no space'), { code: 'ENOSPC' });
  });
  refuseRename('EBUSY');

  await expect(replace(path, longer)).rejects.toThrow(/cannot write .*app\.conf: no space.* \(in /);
  expect(await files.readFile(path, 'utf8')).toBe('old');

  refuseRename('EBUSY');
  await replace(path, longer);
  expect(await files.readFile(path, 'utf8')).toBe('a longer content');
});

test('writes a secret in place only if the file is already private', async () => {
  const path = join(dir, 'db.env');
  const secret = { mode: 0o600, isSecret: true };
  await files.writeFile(path, 'old');
  await files.chmod(path, 0o644);
  refuseRename('EBUSY');
  await expect(replace(path, secret)).rejects.toThrow('first change its mode and owner');
  expect(await files.readFile(path, 'utf8')).toBe('old');

  await files.chmod(path, 0o600);
  refuseRename('EBUSY');
  await replace(path, secret);
  expect(await files.readFile(path, 'utf8')).toBe('new');
});

test('says what is blocking the write', async () => {
  await expect(replace(join(dir, 'none', 'app.conf'))).rejects.toThrow(
    /the directory .*none does not exist/,
  );
  await expect(replace(dir)).rejects.toMatchObject({ code: 'MISCONFIGURED' });
  await expect(replace(join(dir, 'a'), { owner: 'no-such-user' })).rejects.toThrow('chown');
  refuseRename('EXDEV');
  await expect(replace(join(dir, 'a'))).rejects.toThrow(
    `has no permission to create files in ${dir}`,
  );
  expect(await files.readdir(dir)).toEqual([]);
});

/** Sets or prints a file's ACL. Undefined if the tools are not available. */
function acl(program: 'setfacl' | 'getfacl', ...parameters: readonly string[]): string | undefined {
  try {
    return execFileSync(program, parameters, { encoding: 'utf8', stdio: 'pipe' });
  } catch {
    return undefined;
  }
}

test('keeps the access control list', async ({ skip }) => {
  const path = join(dir, 'app.conf');
  await files.writeFile(path, 'old');
  skip(acl('setfacl', '-m', 'u:1234:r', path) === undefined, 'needs setfacl (package acl)');

  await replace(path);

  expect(acl('getfacl', '-n', path)).toContain('user:1234:r--');
});

test.each([true, false])(
  'a private draft never has the old, public mode (secret: %s)',
  async (isSecret) => {
    const path = join(dir, 'db.env');
    await files.writeFile(path, 'old', { mode: 0o644 });
    // `chown` runs after the old attributes are copied and before the new mode is set.
    const spy = `#!/bin/sh\nls -l "$2" > ${dir}/seen`;
    await files.writeFile(join(dir, 'chown'), spy, { mode: 0o755 });
    vi.stubEnv('PATH', `${dir}:${process.env['PATH']}`);

    await replace(path, { mode: 0o600, owner: 'db', isSecret }).finally(vi.unstubAllEnvs);

    expect(await files.readFile(join(dir, 'seen'), 'utf8')).toMatch(/^-rw-------/);
  },
);

test('refuses a secret in a directory where any user could have prepared the file', async () => {
  await files.chmod(dir, 0o1777);

  const writing = replace(join(dir, 'db.env'), { mode: 0o600, isSecret: true });

  await expect(writing).rejects.toMatchObject({ code: 'MISCONFIGURED' });
});
