import { execFileSync } from 'node:child_process';
import { lstatSync, readlinkSync, type Stats } from 'node:fs';
import { isAbsolute, join } from 'node:path';

/** The user `tserf`, as which the systemd service runs. */
export interface ServiceUser {
  readonly uid: number;
  readonly gid: number;
  /** All its groups, including `gid`. */
  readonly groups: readonly number[];
}

const stickyBit = 0o1000;

/** Linux gives up after this many symbolic links in a path. */
const linkLimit = 40;

let known: { readonly user: ServiceUser | undefined } | undefined;

/** Undefined on a machine without that user. */
export function findServiceUser(): ServiceUser | undefined {
  known ??= { user: lookUp() };
  return known.user;
}

/** The service's user if this process runs as root, and so must not run what that user can write; otherwise undefined. */
export function untrustedUser(): ServiceUser | undefined {
  // The real uid, because a process that has only changed its effective one can become root again.
  return process.getuid?.() === 0 ? findServiceUser() : undefined;
}

/** Why this process must not run the code or the configuration at a path; undefined if it may. */
export function rootRefusal(path: string): string | undefined {
  const user = untrustedUser();
  const part = user && writablePart(path, user);
  if (part === undefined) return undefined;
  return `this command runs as root, and the user tserf can change ${part} (run it as that user: runuser --pty -u tserf -- tserf …)`;
}

/**
 * The first file or directory on the way to `path` with which the user can change what `path` leads to. Follows symbolic links, and
 * goes by owners and modes, not by ACLs.
 */
export function writablePart(path: string, user: ServiceUser): string | undefined {
  // `resolve` would remove a `..` before the links in front of it have been followed.
  const names = (isAbsolute(path) ? path : `${process.cwd()}/${path}`).split('/');
  let dir = '/';
  let links = 0;
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const part = join(dir, name);
    const stats = lstatSync(part, { throwIfNoEntry: false });
    if (stats === undefined) return undefined;
    if (mayChange(stats, user)) return part;
    if (!stats.isSymbolicLink()) {
      dir = part;
      continue;
    }
    links += 1;
    if (links > linkLimit) return part;
    const target = readlinkSync(part);
    if (isAbsolute(target)) dir = '/';
    names.unshift(...target.split('/'));
  }
  return undefined;
}

function mayChange(stats: Stats, { uid, groups }: ServiceUser): boolean {
  if (stats.uid === uid) return true;
  // The mode of a link means nothing. In a directory such as /tmp, users can replace only their own entries.
  if (stats.isSymbolicLink() || (stats.isDirectory() && stats.mode & stickyBit)) return false;
  return (stats.mode & (groups.includes(stats.gid) ? 0o020 : 0o002)) !== 0;
}

function lookUp(): ServiceUser | undefined {
  const ids = (flag: string) =>
    execFileSync('id', [flag, 'tserf'], { stdio: 'pipe', encoding: 'utf8' }).split(' ').map(Number);
  try {
    const [uid = 0] = ids('-u');
    const groups = ids('-G');
    const [gid = 0] = groups;
    return { uid, gid, groups };
  } catch {
    // There is no such user, or no `id`, as on Windows.
    return undefined;
  }
}
