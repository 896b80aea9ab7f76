import { type ChildProcess, execFile } from 'node:child_process';
import { rm, statfs } from 'node:fs/promises';
import { errorCode, within } from '@tserf/core/internal';

/*
 * A system call on a dead network disk returns only when the disk is back. Node.js has four threads for all files, so four such calls stop
 * the work with every other disk, too.
 */

/** A read that takes longer may hang. */
const slowMs = 500;

/** After this time without an answer to `df`, a disk counts as dead. Members that ask this node wait three seconds. */
const deadMs = 1_500;

/** The time limit of a read on a disk that is only busy. */
const busyMs = 30_000;

/** Resolves when the last read has ended, or has become slow. */
let lastTurn: Promise<unknown> = Promise.resolve();

/** By path: resolves when the slow read ends. */
const slowReads = new Map<string, Promise<true>>();

/**
 * Runs a short, asynchronous `read` of a file or directory that may be on a dead network disk. Without `read`, it only waits for an answer of
 * the disk: call it before you write there. `path` need not exist. `read` must not call this function.
 *
 * Reads begin one after another. While one of them hangs, another process tries the disk of each further one first. So dead disks occupy
 * one thread, however many paths lead to them.
 *
 * @throws {Error} `the disk of PATH does not answer`, after about two seconds; or what `read` throws
 */
export async function fromDisk<T = void>(path: string, read?: () => Promise<T>): Promise<T> {
  // The system never answers `statfs` from its cache.
  const start = () => statfs(path).then(read, read ?? (() => undefined));
  const turn = lastTurn.then(() => (slowReads.size === 0 ? begin(path, start) : undefined));
  lastTurn = turn;
  let begun = await turn;
  if (begun === undefined) {
    await (slowReads.has(path) ? awaitSlowRead(path) : refuseDead(path));
    begun = await begin(path, start);
  }
  await awaitSlowRead(path);
  return begun.result as Promise<T>;
}

/** Resolves when the read has ended, or is one of `slowReads`. */
async function begin(path: string, start: () => Promise<unknown>) {
  const result = start();
  const ended = Promise.allSettled([result]).then(() => true as const);
  if (!(await within(slowMs, ended, false))) {
    slowReads.set(path, ended);
    void ended.then(() => slowReads.get(path) === ended && slowReads.delete(path));
  }
  return { result };
}

async function awaitSlowRead(path: string): Promise<void> {
  const ended = slowReads.get(path);
  if (ended === undefined) return;
  await Promise.race([ended, refuseDead(path)]);
  if (!(await within(busyMs, ended, false))) throw new DeadDiskError(path);
}

/**
 * Deletes a directory with all that it contains, if it exists. Another process does it: the `rm` of Node.js uses all threads at once.
 *
 * @throws {Error} `the disk of PATH does not answer`; the directory is then deleted when the disk is back. Or why it cannot be deleted
 */
export async function removeDir(path: string): Promise<void> {
  const removal = new Promise<boolean>((resolve) => {
    if (process.platform === 'win32') resolve(false);
    else detach(execFile('rm', ['-rf', '--', path], (error) => resolve(error === null)));
  });
  while ((await within(slowMs, removal, undefined)) === undefined) await refuseDead(path);
  // Windows has no `rm`. Node.js also has the better errors, and tries again if somebody still writes into the directory.
  if (!(await removal)) await rm(path, { recursive: true, force: true, maxRetries: 5 });
}

/** An error, such as a missing file, is an answer of the disk. */
async function refuseDead(path: string): Promise<void> {
  await diskUsage(path).catch((error) => {
    if (error instanceof DeadDiskError) throw error;
  });
}

class DeadDiskError extends Error {
  constructor(path: string) {
    super(`the disk of ${path} does not answer`);
  }
}

/** In bytes. */
export interface Usage {
  readonly used: number;
  readonly total: number;
}

/** By path: the `df` that runs. A path that hangs has only one, which ends when the disk is back. */
const readings = new Map<string, { readonly startedMs: number; readonly usage: Promise<Usage> }>();

/** Other members can name paths. */
const readingLimit = 100;

/**
 * How many bytes of the file system of a path are in use. A dead disk occupies no thread.
 *
 * @throws {Error} `the disk of PATH does not answer`, after `limitMs` at the latest; or why the path cannot be read
 */
export async function diskUsage(path: string, limitMs = deadMs): Promise<Usage> {
  let reading = readings.get(path);
  if (reading === undefined) {
    if (readings.size >= readingLimit) throw new DeadDiskError(path);
    const usage = runDf(path).finally(() => readings.delete(path));
    reading = { startedMs: performance.now(), usage };
    readings.set(path, reading);
  }
  const leftMs = reading.startedMs + limitMs - performance.now();
  const found = await within(leftMs, reading.usage, undefined);
  if (found === undefined) throw new DeadDiskError(path);
  return found;
}

function runDf(path: string): Promise<Usage> {
  // The `df` of Git for Windows may be in PATH, and has another idea of `/`.
  if (process.platform === 'win32') return statUsage(path);
  return new Promise((resolve, reject) => {
    const child = execFile('df', ['-Pk', '--', path], (error, output, problem) => {
      const [, total, , free] = /(\d+) +(\d+) +(\d+) +(?:\d+%|-)/.exec(output) ?? [];
      if (total !== undefined && free !== undefined)
        resolve({ used: (Number(total) - Number(free)) * 1_024, total: Number(total) * 1_024 });
      // Some container images don't have it.
      else if (errorCode(error) === 'ENOENT') resolve(statUsage(path));
      else reject(new Error(problem.trim() || `df cannot read the disk of ${path}`));
    });
    detach(child);
  });
}

async function statUsage(path: string): Promise<Usage> {
  const { bsize, blocks, bavail } = await statfs(path);
  return { used: (blocks - bavail) * bsize, total: blocks * bsize };
}

/** A process that hangs must not keep the agent from ending. */
function detach(child: ChildProcess): void {
  child.unref();
  for (const stream of [child.stdout, child.stderr]) (stream as { unref?(): void }).unref?.();
}
