import { execFileSync } from 'node:child_process';
import { lstatSync, readlinkSync, type Stats } from 'node:fs';
import { isAbsolute, join } from 'node:path';

/** The `tserf` user, which the systemd service runs as. */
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

/** Looks up the `tserf` user. Returns undefined if this machine doesn't have one. */
export function findServiceUser(): ServiceUser | undefined {
  known ??= { user: lookUp() };
  return known.user;
}

/**
 * If this process runs as root, returns the service's user. The process must not run any file that
 * this user can write to. Otherwise returns undefined.
 */
export function untrustedUser(): ServiceUser | undefined {
  // Check the real uid, because a process that has only changed its effective uid can become root
  // again.
  return process.getuid?.() === 0 ? findServiceUser() : undefined;
}

/**
 * Returns why this process must not use the code or configuration at a path, or undefined if the
 * path is safe.
 */
export function rootRefusal(path: string): string | undefined {
  const user = untrustedUser();
  const part = user && writablePart(path, user);
  if (part === undefined) return undefined;
  return `this command is running as root, but the user tserf can modify ${part} (run the command as that user: runuser --pty -u tserf -- tserf …)`;
}

/**
 * Returns the first component of `path` that would let the user change what the path refers to. It
 * follows symlinks and checks owners and modes, but not ACLs.
 */
export function writablePart(path: string, user: ServiceUser): string | undefined {
  // Don't use `resolve`, which would collapse `..` before following the preceding symlinks.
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
  // A symlink's mode is meaningless, and in a sticky directory such as /tmp, users can replace only
  // their own entries.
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
