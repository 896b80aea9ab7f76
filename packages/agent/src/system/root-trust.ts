// The one rule for what tserf may run as root: only files that nobody else can change. See
// docs/guides/service.md, "Running tserf as root".
//
// Dropping privileges instead would leave the code with root's terminal and environment. The rule
// lists whom root trusts rather than whom it doesn't, because the user `tserf` can act as every
// app's user.
import { spawnSync } from 'node:child_process';
import { lstatSync, readlinkSync, type Stats } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';

type Writer = `the user ${number}` | `the group ${number}` | 'every user';

/** Somebody who can change what a path refers to, and the part of the path that allows it. */
interface Access {
  readonly writer: Writer;
  readonly part: string;
}

const stickyBit = 0o1000;

/** Linux gives up after this many symbolic links in a path. */
const linkLimit = 40;

let trusted: ReadonlySet<Writer> | undefined;

/** Uses the real uid, because a process that has changed only its effective one can change back. */
export function isRoot(): boolean {
  return process.getuid?.() === 0;
}

/**
 * Returns why this process must not use the code or configuration at a path, or undefined if it
 * may. A process that isn't root may use anything.
 */
export function rootRefusal(path: string): string | undefined {
  const access = isRoot() ? untrustedAccess(path) : undefined;
  if (access === undefined) return undefined;
  const user = userName(access.writer);
  const remedy = user && `, or run the command as that user: runuser --pty -u ${user} -- tserf …`;
  const who = user ? `the user ${user}` : access.writer;
  return `tserf is running as root, but ${who} can modify ${access.part} (let only root modify it${remedy ?? ''})`;
}

/** Returns the first part of a path that somebody whom root doesn't trust can modify, if any. */
export function untrustedPart(path: string): string | undefined {
  return untrustedAccess(path)?.part;
}

function untrustedAccess(path: string): Access | undefined {
  trusted ??= trustedWriters();
  for (const access of accessTo(path)) if (!trusted.has(access.writer)) return access;
  return undefined;
}

/**
 * Besides root, these are the users who are in control of this process anyway: those who can change
 * tserf or Node.js, such as the owner of a clone or of an nvm directory, and the one who ran sudo.
 */
function trustedWriters(): ReadonlySet<Writer> {
  const ownCode = [process.execPath, fileURLToPath(import.meta.url)];
  const writers = new Set(
    ownCode.flatMap((path) => [...accessTo(path)].map((each) => each.writer)),
  );
  writers.add('the user 0');
  const { SUDO_UID: uid, SUDO_GID: gid } = process.env;
  if (uid) writers.add(`the user ${Number(uid)}`);
  // By convention, a group with the user's own ID has no other members.
  if (uid && uid !== '0' && gid === uid) writers.add(`the group ${Number(gid)}`);
  return writers;
}

/** Walks a path as the kernel does, following symbolic links. */
function* accessTo(path: string): Generator<Access> {
  // Don't use `resolve`, which would collapse `..` before following the preceding symlinks.
  const names = (isAbsolute(path) ? path : `${process.cwd()}/${path}`).split('/');
  let parent = '/';
  let isParentShared = false;
  let links = 0;
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const part = join(parent, name);
    const stats = lstatSync(part, { throwIfNoEntry: false });
    if (stats === undefined) {
      if (isParentShared) yield { writer: 'every user', part };
      return;
    }
    for (const writer of writersOf(stats)) yield { writer, part };
    if (stats.isSymbolicLink()) {
      links += 1;
      // The kernel won't open such a path either.
      if (links > linkLimit) return;
      const target = readlinkSync(part);
      names.unshift(...target.split('/'));
      if (isAbsolute(target)) parent = '/';
    } else if (stats.isDirectory()) {
      parent = part;
      isParentShared = isSticky(stats) && (stats.mode & 0o022) !== 0;
    } else return;
  }
}

/** If a POSIX ACL lets anybody write, that shows as the group's permission. */
function writersOf(stats: Stats): Writer[] {
  const writers: Writer[] = [`the user ${stats.uid}`];
  // A symlink's mode is meaningless.
  if (stats.isSymbolicLink() || isSticky(stats)) return writers;
  if (stats.mode & 0o002) writers.push('every user');
  else if (stats.mode & 0o020) writers.push(`the group ${stats.gid}`);
  return writers;
}

/** In a sticky directory such as /tmp, users can add entries, but replace only their own. */
function isSticky(stats: Stats): boolean {
  return stats.isDirectory() && (stats.mode & stickyBit) !== 0;
}

/** Returns undefined unless the writer is a user with an account. */
function userName(writer: Writer): string | undefined {
  const [, uid] = /^the user (\d+)$/.exec(writer) ?? [];
  if (uid === undefined) return undefined;
  const { status, stdout } = spawnSync('id', ['-nu', uid], { encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}
