import { findServiceUser, type ServiceUser } from '@tserf/agent/installation';
import { systemConfigDir } from '@tserf/command/signing';

/** The user as which the service runs; undefined if the directory is not that of an installed service. */
export function serviceUser(dir: string): ServiceUser | undefined {
  return dir === systemConfigDir ? findServiceUser() : undefined;
}

/** The user may have put links into its directories, so root works there with the rights of that user only. */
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
