import { execFileSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const fileSystems = ['ext4', 'xfs'] as const;
export type FileSystem = (typeof fileSystems)[number];

/** The smallest size that `mkfs.xfs` accepts. The image is sparse. */
const sizeBytes = 300 * 2 ** 20;

/**
 * A real file system on a loop device. Its image contains only what the kernel has flushed, not the
 * page cache.
 */
export class LoopDisk {
  readonly #dir: string;
  readonly #image: string;
  readonly #mountOptions: string;

  constructor(fileSystem: FileSystem, dir: string) {
    this.#dir = dir;
    this.#image = `${dir}.img`;
    // Mount XFS with `nouuid`. A mount namespace created by another test may keep the original
    // image mounted, and XFS would otherwise refuse the copy because it has the same UUID.
    this.#mountOptions = fileSystem === 'xfs' ? 'loop,nouuid' : 'loop';
    writeFileSync(this.#image, '');
    truncateSync(this.#image, sizeBytes);
    // By default, ext4 reserves space that root could still use on a full disk.
    const options = fileSystem === 'ext4' ? ['-m0', '-b4096'] : [];
    execFileSync(`mkfs.${fileSystem}`, ['-q', ...options, this.#image]);
    mkdirSync(dir);
    this.#mount();
  }

  /**
   * Stops all writes without flushing, so that the image can't change while it is copied. Despite
   * its name, `xfs_io` also works on ext4.
   */
  cutPower(): void {
    execFileSync('xfs_io', ['-x', '-c', 'shutdown', this.#dir]);
  }

  /** Mounts a snapshot of the image in place of the original. */
  restorePower(): void {
    const copy = `${this.#image}.copy`;
    execFileSync('cp', ['--sparse=always', this.#image, copy]);
    this.unmount();
    renameSync(copy, this.#image);
    this.#mount();
  }

  /**
   * Fills the disk until about `remainingBytes` are left. Returns a function that frees the space.
   */
  fill(remainingBytes: number): () => void {
    const ballast = join(this.#dir, 'ballast');
    const { bavail, bsize } = statfsSync(this.#dir);
    const bytes = bavail * bsize - remainingBytes;
    if (bytes > 0) execFileSync('fallocate', [`--length=${bytes}`, ballast]);
    return () => rmSync(ballast);
  }

  /** Like `fill`, but leaves no space even for a small file. */
  fillCompletely(): () => void {
    const free = this.fill(1_000_000);
    execFileSync(
      'sh',
      ['-c', 'cat /dev/zero >> ballast; while echo > crumb-$$-$((n += 1)); do sync -f .; done'],
      {
        cwd: this.#dir,
        stdio: 'ignore',
      },
    );
    return free;
  }

  /** Unmounts the disk and frees the loop device. */
  unmount(): void {
    execFileSync('umount', [this.#dir]);
  }

  #mount(): void {
    execFileSync('mount', ['-o', this.#mountOptions, this.#image, this.#dir]);
  }
}
