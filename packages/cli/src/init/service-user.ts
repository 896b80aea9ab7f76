import { execFileSync } from 'node:child_process';
import { systemConfigDir } from '@tserf/command/signing';

export type User = Readonly<Record<'uid' | 'gid', number>>;

/** The user as which the service runs; undefined if the directory is not that of an installed service. */
export function serviceUser(dir: string): User | undefined {
  if (dir !== systemConfigDir) return undefined;
  try {
    const id = (flag: string) => Number(execFileSync('id', [flag, 'tserf'], { stdio: 'pipe' }));
    return { uid: id('-u'), gid: id('-g') };
  } catch {
    return undefined;
  }
}

/** The user may have put links into its directories, so root works there with the rights of that user only. */
export async function asUser<T>(user: User | undefined, work: () => Promise<T>): Promise<T> {
  if (user === undefined) return work();
  const { uid, gid } = user;
  const self = process as Required<NodeJS.Process>;
  const groups = self.getgroups();
  const ownGid = self.getegid();
  self.setgroups([]);
  try {
    self.setegid(gid);
    self.seteuid(uid);
    return await work();
  } finally {
    self.seteuid(0);
    self.setegid(ownGid);
    self.setgroups(groups);
  }
}
