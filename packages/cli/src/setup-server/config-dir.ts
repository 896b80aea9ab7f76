import { chown, mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { type KeptFiles, readFileOnDisk } from '@tserf/agent/experimental';
import { untrustedPart } from '@tserf/agent/installation';
import { systemConfigDir } from '@tserf/command/signing';
import { errorCode, syncDir } from '@tserf/core/internal';
import { asUser, type ServiceUser } from '../init/service-user.js';
import type { ConfigFile, Request } from './protocol.js';

/*
 * Root uses only the paths that the agent cannot change. The others are read and written as the
 * agent's user, who may have planted symbolic links there.
 */

type FileChange = Pick<Request, 'write' | 'remove'>;

/** Returns the change that will undo `change`. */
export async function inverseOf(change: FileChange, user: ServiceUser): Promise<FileChange> {
  const inverse: FileChange = { write: [], remove: [] };
  for (const name of [...change.write.map((file) => file.name), ...change.remove]) {
    const path = join(systemConfigDir, name);
    try {
      await asOwnerOf(path, user, async () => {
        const isExecutable = ((await stat(path)).mode & 0o100) !== 0;
        inverse.write.push({ name, base64: await readFile(path, 'base64'), isExecutable });
      });
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw error;
      inverse.remove.push(name);
    }
  }
  return inverse;
}

/** Keeps a copy of each file that a change would destroy, unless an earlier change has written it. */
export async function keepForeignFiles(
  { write, remove }: FileChange,
  user: ServiceUser,
  kept: KeptFiles,
  dir = systemConfigDir,
): Promise<void> {
  const changes = [
    ...write.map(({ name, base64 }) => ({ name, next: [Buffer.from(base64, 'base64')] })),
    ...remove.map((name) => ({ name, next: [] })),
  ];
  for (const { name, next } of changes) {
    const path = join(dir, name);
    await kept.beforeChange(path, await asOwnerOf(path, user, () => readFileOnDisk(path)), next);
  }
}

export async function changeFiles({ write, remove }: FileChange, user: ServiceUser): Promise<void> {
  for (const name of remove) {
    const path = join(systemConfigDir, name);
    await asOwnerOf(dirname(path), user, () => rm(path, { force: true }));
  }
  for (const file of write) {
    const path = join(systemConfigDir, file.name);
    await asOwnerOf(dirname(path), user, () => install(path, file, user));
  }
}

function asOwnerOf<Result>(
  path: string,
  user: ServiceUser,
  work: () => Promise<Result>,
): Promise<Result> {
  return asUser(untrustedPart(path) === undefined ? undefined : user, work);
}

/** Unlike `replaceFile`, this replaces a link instead of following it, and sets the mode. */
async function install(path: string, file: ConfigFile, { gid }: ServiceUser): Promise<void> {
  const dir = dirname(path);
  await mkdir(dir, { recursive: true });
  // The agent ignores files with this prefix.
  const temporary = join(dir, `.tmp-setup.${basename(path)}`);
  await rm(temporary, { force: true });
  const mode = file.isExecutable ? 0o750 : 0o640;
  await writeFile(temporary, file.base64, { encoding: 'base64', flag: 'wx', mode, flush: true });
  await chown(temporary, -1, gid);
  await rename(temporary, path);
  await syncDir(dir);
}
