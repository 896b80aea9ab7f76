import { type ChildProcess, execFile } from 'node:child_process';
import { rm, statfs } from 'node:fs/promises';
import { errorCode, within } from '@tserf/core/internal';

/*
 * A system call on a dead network disk blocks until the disk comes back. Node.js uses four threads
 * for all file I/O, so four such calls also stall every other disk.
 */

/** A read that takes longer than this may be hung. */
const slowMs = 500;

/**
 * A disk is considered dead if `df` takes longer than this on an idle machine. The limit must stay
 * below the three seconds that other members wait for this node's reply.
 */
const deadMs = 1_500;

/** Time limit for a read on a disk that is merely busy. */
const busyMs = 30_000;

/** How much the run times of two processes may differ on a busy machine. */
const loadSpread = 3;

/** Resolves when the last read has finished or has been classified as slow. */
let lastTurn: Promise<unknown> = Promise.resolve();

/** Slow reads by path. Each promise resolves when the read finishes. */
const slowReads = new Map<string, Promise<true>>();

/**
 * Runs a short asynchronous `read` of a file or directory that may be on a dead network disk.
 * Without `read`, it only waits for the disk to respond, which is useful before a write. `path`
 * does not have to exist. `read` must not call this function.
 *
 * Reads start one at a time. While a read is hung, each subsequent read first probes its disk from
 * a child process. Dead disks therefore tie up only one thread, no matter how many paths are on
 * them.
 *
 * @throws {Error} `the disk containing PATH is not responding` after about two seconds (longer on a
 *   busy machine), or whatever `read` throws.
 */
export async function withDiskTimeout<T = void>(path: string, read?: () => Promise<T>): Promise<T> {
  // Start with `statfs`, which always reaches the disk because the kernel never caches it.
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

/** Resolves when the read has finished or has been added to `slowReads`. */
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
 * Recursively deletes a directory, if it exists. It uses a child process because Node.js's `rm`
 * would occupy the whole thread pool.
 *
 * @throws {Error} If the directory cannot be deleted. After `the disk containing PATH is not
 *   responding`, the deletion continues once the disk is back.
 */
export async function removeDir(path: string): Promise<void> {
  const removal = new Promise<boolean>((resolve) => {
    if (process.platform === 'win32') resolve(false);
    else detach(execFile('rm', ['-rf', '--', path], (error) => resolve(error === null)));
  });
  while ((await within(slowMs, removal, undefined)) === undefined) await refuseDead(path);
  // If `rm` failed or is unavailable, as on Windows, fall back to Node.js. It has better error
  // messages, and retries if something is still writing to the directory.
  if (!(await removal)) await rm(path, { recursive: true, force: true, maxRetries: 5 });
}

/**
 * Throws if the disk is dead. Other errors, such as a missing file, are ignored because they show
 * that the disk is responding.
 */
async function refuseDead(path: string): Promise<void> {
  await diskUsage(path).catch((error) => {
    if (error instanceof DeadDiskError) throw error;
  });
}

class DeadDiskError extends Error {
  constructor(path: string) {
    super(`the disk containing ${path} is not responding`);
  }
}

/** Used and total capacity, in bytes. */
export interface Usage {
  readonly used: number;
  readonly total: number;
}

interface Reading {
  readonly startedMs: number;
  readonly usage: Promise<Usage>;
  /** The result of the extra time that a late reading gets once. */
  lateUsage?: Promise<Usage | undefined>;
}

/**
 * Running `df` processes by path. Each path has at most one process, which on a hung disk exits
 * only when the disk is back.
 */
const readings = new Map<string, Reading>();

/**
 * Maximum number of running `df` processes. A limit is needed because other members can choose the
 * paths.
 */
const readingLimit = 100;

/**
 * Measures the usage of the file system that contains `path`. A dead disk doesn't tie up a thread.
 *
 * @throws {Error} `the disk containing PATH is not responding` after `limitMs` (longer on a busy
 *   machine), or the reason that the path cannot be read.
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
  if (found !== undefined) return found;
  reading.lateUsage ??= allowForLoad(reading.usage);
  const late = await reading.lateUsage;
  if (late === undefined) throw new DeadDiskError(path);
  return late;
}

/**
 * Tells a busy machine from a dead disk by timing a `df` that reads no disk, and waits for the
 * reading in proportion.
 */
async function allowForLoad(usage: Promise<Usage>): Promise<Usage | undefined> {
  const beganMs = performance.now();
  const baseline = new Promise((resolve) => detach(execFile('df', ['--version'], resolve)));
  await within(busyMs / loadSpread, Promise.race([baseline, usage]), undefined);
  return within(loadSpread * (performance.now() - beganMs), usage, undefined);
}

function runDf(path: string): Promise<Usage> {
  // Git for Windows may put a `df` in PATH that interprets `/` differently.
  if (process.platform === 'win32') return statUsage(path);
  return new Promise((resolve, reject) => {
    const child = execFile('df', ['-Pk', '--', path], (error, output, problem) => {
      const [, total, , free] = /(\d+) +(\d+) +(\d+) +(?:\d+%|-)/.exec(output) ?? [];
      if (total !== undefined && free !== undefined)
        resolve({ used: (Number(total) - Number(free)) * 1_024, total: Number(total) * 1_024 });
      // Some container images don't have `df`.
      else if (errorCode(error) === 'ENOENT') resolve(statUsage(path));
      else reject(new Error(problem.trim() || `df cannot read the disk containing ${path}`));
    });
    detach(child);
  });
}

async function statUsage(path: string): Promise<Usage> {
  const { bsize, blocks, bavail } = await statfs(path);
  return { used: (blocks - bavail) * bsize, total: blocks * bsize };
}

/** A hung child process must not keep the agent from exiting. */
function detach(child: ChildProcess): void {
  child.unref();
  for (const stream of [child.stdout, child.stderr]) (stream as { unref?(): void }).unref?.();
}
