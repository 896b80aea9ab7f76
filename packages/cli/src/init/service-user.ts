import { spawnSync } from 'node:child_process';
import { systemConfigDir } from '@tserf/command/signing';

/** The `tserf` user, which the systemd service runs as. */
export interface ServiceUser {
  readonly uid: number;
  readonly gid: number;
}

/** Looks up the `tserf` user. Returns undefined if this machine doesn't have one. */
export function findServiceUser(): ServiceUser | undefined {
  const [uid, gid] = ['-u', '-g'].map((flag) => {
    const { status, stdout } = spawnSync('id', [flag, 'tserf'], { encoding: 'utf8' });
    return status === 0 ? Number(stdout) : undefined;
  });
  return uid === undefined || gid === undefined ? undefined : { uid, gid };
}

/**
 * Returns the user that the service runs as, or undefined if `dir` is not an installed service's
 * configuration directory.
 */
export function serviceUser(dir: string): ServiceUser | undefined {
  return dir === systemConfigDir ? findServiceUser() : undefined;
}

/**
 * Runs `work` with the service user's privileges, because that user may have planted symlinks in
 * its directories.
 */
export async function asUser<T>(user: ServiceUser | undefined, work: () => Promise<T>): Promise<T> {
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
