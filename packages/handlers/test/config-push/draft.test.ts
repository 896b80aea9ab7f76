import { execFileSync } from 'node:child_process';
import * as files from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Draft, type NewContent } from '../../src/config-push/draft.js';

vi.mock('node:fs/promises', async (original) => {
  const actual = await original<typeof files>();
  return { ...actual, rename: vi.fn(actual.rename), appendFile: vi.fn(actual.appendFile) };
});

let folder: string;
beforeEach(async () => {
  folder = await files.mkdtemp(join(tmpdir(), 'tserf-draft-'));
});
afterEach(() => files.rm(folder, { recursive: true }));

async function replace(path: string, attributes: Partial<NewContent> = {}): Promise<void> {
  const host = { dir: folder, signal: new AbortController().signal };
  const draft = await Draft.write(path, { content: Buffer.from('new'), ...attributes }, host);
  await draft.replaceTarget().finally(() => draft.discard());
}

const refuseRename = (code: string) =>
  vi.mocked(files.rename).mockRejectedValueOnce(Object.assign(new Error(), { code }));

test('replaces a file atomically, and keeps its mode and a symbolic link', async () => {
  const path = join(folder, 'app.conf');
  const link = join(folder, 'link');
  await files.writeFile(path, 'old');
  await files.chmod(path, 0o4640);
  await files.symlink(path, link);
  const { ino } = await files.stat(path);

  await replace(link);

  expect(await files.readlink(link)).toBe(path);
  expect(await files.readFile(path, 'utf8')).toBe('new');
  expect(await files.stat(path)).toMatchObject({ mode: 0o100640 });
  expect((await files.stat(path)).ino).not.toBe(ino);
  expect((await files.readdir(folder)).sort()).toEqual(['app.conf', 'link']);
});

test('refuses a link to a file that does not exist, and keeps it', async () => {
  const link = join(folder, 'link');
  await files.symlink('/nonexistent/app.conf', link);

  await expect(replace(link)).rejects.toThrow(
    `${link} is a link to /nonexistent/app.conf, which does not exist`,
  );

  expect(await files.readdir(folder)).toEqual(['link']);
});

test('writes a file in place that is mounted into a container', async () => {
  const path = join(folder, 'app.conf');
  await files.writeFile(path, 'a longer old content');
  const { ino } = await files.stat(path);
  refuseRename('EBUSY');

  await replace(path, { mode: 0o600 });

  expect(await files.readFile(path, 'utf8')).toBe('new');
  expect(await files.stat(path)).toMatchObject({ ino, mode: 0o100600 });
  expect(await files.readdir(folder)).toEqual(['app.conf']);
});

test('a file that is written in place keeps its content when the disk is full', async () => {
  const path = join(folder, 'app.conf');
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

test('writes a secret in place only if the file is private already', async () => {
  const path = join(folder, 'db.env');
  const secret = { mode: 0o600, isSecret: true };
  await files.writeFile(path, 'old');
  await files.chmod(path, 0o644);
  refuseRename('EBUSY');
  await expect(replace(path, secret)).rejects.toThrow('first give it the mode');
  expect(await files.readFile(path, 'utf8')).toBe('old');

  await files.chmod(path, 0o600);
  refuseRename('EBUSY');
  await replace(path, secret);
  expect(await files.readFile(path, 'utf8')).toBe('new');
});

test('names what is in the way', async () => {
  await expect(replace(join(folder, 'none', 'app.conf'))).rejects.toThrow('there is no directory');
  await expect(replace(folder)).rejects.toThrow(`${folder} is not a file`);
  await expect(replace(join(folder, 'a'), { owner: 'no-such-user' })).rejects.toThrow('chown');
  refuseRename('EXDEV');
  await expect(replace(join(folder, 'a'))).rejects.toThrow(`may not create files in ${folder}`);
  expect(await files.readdir(folder)).toEqual([]);
});

/** Sets or prints the access control list of a file. Undefined where no program can. */
function acl(program: 'setfacl' | 'getfacl', ...parameters: readonly string[]): string | undefined {
  try {
    return execFileSync(program, parameters, { encoding: 'utf8', stdio: 'pipe' });
  } catch {
    return undefined;
  }
}

test('keeps the access control list', async ({ skip }) => {
  const path = join(folder, 'app.conf');
  await files.writeFile(path, 'old');
  skip(acl('setfacl', '-m', 'u:1234:r', path) === undefined, 'needs setfacl (package acl)');

  await replace(path);

  expect(acl('getfacl', '-n', path)).toContain('user:1234:r--');
});

test.each([true, false])(
  'a private draft never has the old, public mode (secret: %s)',
  async (isSecret) => {
    const path = join(folder, 'db.env');
    await files.writeFile(path, 'old', { mode: 0o644 });
    // `chown` runs between the copying of the old attributes and the setting of the new mode.
    const spy = `#!/bin/sh\nls -l "$2" > ${folder}/seen`;
    await files.writeFile(join(folder, 'chown'), spy, { mode: 0o755 });
    vi.stubEnv('PATH', `${folder}:${process.env['PATH']}`);

    await replace(path, { mode: 0o600, owner: 'db', isSecret }).finally(vi.unstubAllEnvs);

    expect(await files.readFile(join(folder, 'seen'), 'utf8')).toMatch(/^-rw-------/);
  },
);

test('refuses a secret in a directory where any user could have prepared the file', async () => {
  await files.chmod(folder, 0o1777);

  const writing = replace(join(folder, 'db.env'), { mode: 0o600, isSecret: true });

  await expect(writing).rejects.toThrow(`all users may create files in ${folder}`);
});
