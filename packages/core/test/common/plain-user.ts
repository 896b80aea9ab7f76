import { chown } from 'node:fs/promises';

/** The user id of `nobody`. */
const uid = 65_534;

/**
 * Calls `run` as an unprivileged user who owns the directory. Tests in containers run as root,
 * which ignores permission bits.
 */
export async function asUnprivilegedUser(dir: string, run: () => Promise<void>): Promise<void> {
  if (process.geteuid?.() !== 0) return run();
  await chown(dir, uid, uid);
  process.seteuid?.(uid);
  try {
    await run();
  } finally {
    process.seteuid?.(0);
  }
}
