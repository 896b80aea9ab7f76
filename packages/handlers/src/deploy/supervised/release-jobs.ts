import { constants, createReadStream, createWriteStream, openSync } from 'node:fs';
import { chmod, link, lstat, rename, rm, stat, utimes } from 'node:fs/promises';
import { Socket } from 'node:net';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { reasonOf, syncDir, unlessMissing, withReservedSpace } from '@tserf/agent/experimental';
import { shellWord } from '@tserf/agent/plugin';
import { StepError } from '@tserf/rollout';
import { timeoutRemedy } from '../../shared/command-remedies.js';
import { describeDamage, touchScript } from '../app/file-release.js';
import type { AppOptions } from '../app/options.js';
import { everyone, groupOf, readersOf } from '../app/readers.js';
import type { InstallStep } from '../app/runtime.js';
import type { Settings } from '../app/settings.js';
import { describeKeptFiles, isWithin, linkSharedScript } from '../app/shared-dirs.js';
import { readProgram, withArguments } from '../app/shell-program.js';
import { findTestOf, type WrittenFiles } from '../app/written-files.js';
import { setAside } from './set-aside.js';
import { type AppUnits, buildSlot, type Slot } from './units.js';

const jobProgram = readProgram('release-job.sh');
const dependenciesProgram = readProgram('link-dependencies.sh');

/** The root script connects this slot's standard input to `inputPipe`. */
const unpackSlot: Slot = { kind: 'build', name: 'unpack' };

/** No command of the app runs in this slot, so its output can be trusted. */
const sealSlot: Slot = { kind: 'build', name: 'seal' };

/** Enough for about a million files. */
const inventoryLimitBytes = 256 * 1_024 ** 2;

/** A signal that never aborts, for jobs that should stop only on timeout. */
const noSignal = new AbortController().signal;

type JobOptions = Pick<AppOptions, 'command_timeout' | 'discard'>;

/**
 * Installs, verifies and deletes one release of a supervised app, in scripts that run as the app's
 * user. The agent keeps an inventory of the files, taken after the build. Neither the running app
 * nor another release's build can write to the release, so any later difference counts as damage.
 */
export class ReleaseJobs {
  readonly #units: AppUnits;
  readonly #version: string;
  readonly #options: JobOptions;
  readonly #dir: string;
  readonly #writableDir: string;
  readonly #inventory: string;
  /** An empty file with the time from which on the app may have written to `writable`. */
  readonly #switchNote: string;

  constructor(units: AppUnits, version: string, options: JobOptions) {
    this.#units = units;
    this.#version = version;
    this.#options = options;
    this.#dir = join(units.releasesDir, version);
    this.#writableDir = join(units.writableDir, version);
    this.#inventory = join(units.controlDir, `inventory.${version}`);
    this.#switchNote = join(units.controlDir, `switched.${version}`);
  }

  /**
   * Writes the files to their final location, because a build may embed absolute paths. They are
   * piped to the app's user, so that they are written once, and root need not change their owner.
   *
   * @param only The paths to write, without links for `shared`. Default: all.
   */
  async unpack(settings: Settings, step: InstallStep, only?: readonly string[]): Promise<void> {
    const { enter, spec } = step;
    const shared = only === undefined ? settings.shared : [];
    const readers = readersOf(settings);
    const files = await step.fetchFiles();
    enter('installing');
    const onProgress = (fraction: number) => enter(`installing ${Math.floor(100 * fraction)} %`);
    const script = this.#action('unpack') + this.#linkShared(this.#dir, shared, 'unused');
    // A script from before a restart of the agent must not read from the pipe too.
    await this.#units.cancel(unpackSlot);
    await rm(this.#switchNote, { force: true });
    await this.#units.request('mkdir', [this.#version]);
    if (readers !== undefined) await this.setReaders(readers, step.signal);
    // The pipe is also opened for reading, and stays open, so neither side waits for the other.
    const fd = openSync(this.#units.inputPipe, constants.O_RDWR);
    const pipe = new Socket({ fd, readable: false });
    const failed = new AbortController();
    const fail = (error: unknown) => failed.abort(error);
    pipe.on('error', fail);
    files
      .archive(pipe, { modifiedMs: spec.atMs, only, signal: step.signal, onProgress })
      .catch(fail);
    try {
      const signal = AbortSignal.any([step.signal, failed.signal]);
      const output = await this.#run('installing the release', script, signal, unpackSlot);
      // tar accepts an archive that ends early.
      signal.throwIfAborted();
      const kept = describeKeptFiles(output);
      if (kept !== undefined) step.remark?.(kept);
    } finally {
      pipe.destroy();
    }
  }

  /**
   * Makes what `install` has created in another directory appear in the release.
   *
   * @param ownDirs The directories in which read-only links wouldn't work.
   */
  async addDependencies(
    from: string,
    inputs: readonly string[],
    ownDirs: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const words = [join(this.#units.releasesDir, from), this.#dir, ...ownDirs, '--', ...inputs];
    await this.#run(
      "linking the result of 'install'",
      withArguments(dependenciesProgram, words),
      signal,
    );
  }

  /** Adds the assets of another release, except those that it has taken over itself. */
  async addAssets(from: string, assets: readonly string[], signal: AbortSignal): Promise<void> {
    if (assets.length === 0 || !(await this.#units.hasRelease(from))) return;
    const script = this.#action('assets', join(this.#units.releasesDir, from), ...assets);
    await this.#run("copying the previous release's 'assets'", script, signal);
  }

  /** Adds the missing links for `shared` and `writable`. Resolves to whether there were any. */
  async link({ shared, writable }: Settings, signal: AbortSignal): Promise<boolean> {
    if (shared.length + writable.length === 0) return false;
    const inner = shared.filter((path) => isWithin(path, writable));
    const outer = shared.filter((path) => !inner.includes(path));
    const use = (await exists(this.#switchNote)) ? 'used' : 'unused';
    const steps = [
      'set -e',
      `(${this.#linkShared(this.#dir, outer, 'unused')})`,
      `(${this.#action('writable', ...writable)})`,
      `(${this.#linkShared(this.#writableDir, inner, use)}) >/dev/null`,
    ];
    return (await this.#run("linking 'shared' and 'writable'", steps.join('\n'), signal)) !== '';
  }

  /** Sets who can enter the release, if it exists. The files in it keep their modes. */
  async setReaders(readers: string, signal: AbortSignal): Promise<void> {
    const stats = await unlessMissing(lstat(this.#dir));
    if (stats === undefined) return;
    const group = groupOf(readers);
    if (group !== undefined || stats.gid !== (await lstat(this.#units.controlDir)).gid)
      await this.#setGroup(group ?? this.#units.user);
    const mode = readers === everyone ? '755' : '750';
    if ((stats.mode & 0o777).toString(8) !== mode)
      await this.#run("applying 'readable_by'", `chmod ${mode} ${shellWord(this.#dir)}`, signal);
  }

  /** Call this before the app runs in the release, and before a used one is sealed again. */
  async noteSwitch(): Promise<void> {
    const inventory = await unlessMissing(stat(this.#inventory));
    if (inventory === undefined || (await exists(this.#switchNote))) return;
    // A release of an earlier tserf has been in use since its inventory was taken.
    const draft = join(this.#units.controlDir, 'next-switched');
    const seconds = (inventory.mtimeMs + 0.01) / 1_000;
    await this.#units.writeScript(basename(draft), '');
    await utimes(draft, seconds, seconds);
    await withReservedSpace(this.#units.controlDir, () => rename(draft, this.#switchNote));
  }

  /** Finds what the app has written to the `writable` directories. */
  async written(signal: AbortSignal): Promise<WrittenFiles> {
    const script = this.#action('written', await this.#since(), ...this.#discardTests());
    return writtenFilesIn(await this.#run("looking for the app's files", script, signal));
  }

  /** Syncs the release to disk, and takes the inventory. */
  async seal(signal: AbortSignal): Promise<void> {
    await this.#run('syncing the release', this.#action('seal'), signal, sealSlot);
    const output = this.#units.outputOf(sealSlot);
    if ((await stat(output)).size > inventoryLimitBytes)
      throw new StepError('the release has too many files after its build');
    const draft = join(this.#units.controlDir, 'next-inventory');
    await pipeline(createReadStream(output), createWriteStream(draft, { flush: true }));
    await chmod(draft, 0o640);
    await rename(draft, this.#inventory);
    await syncDir(this.#units.controlDir);
  }

  /**
   * Describes how the release differs from its inventory, or returns undefined if it matches.
   * Additional files don't count as damage, and neither do changes in writable directories.
   */
  verify(writable: readonly string[], signal: AbortSignal): Promise<string | undefined> {
    return this.#findDamage(this.#action('verify', this.#inventory, ...writable), signal);
  }

  /** Like `verify`, but reads no file unless something has been touched since the inventory. */
  recheck(signal: AbortSignal): Promise<string | undefined> {
    return this.#findDamage(this.#action('recheck', this.#inventory), signal);
  }

  async touch(modifiedMs: number, signal: AbortSignal): Promise<void> {
    await this.#run('touch', `cd ${shellWord(this.#dir)} && ${touchScript(modifiedMs)}`, signal);
  }

  /** Moves the release aside while `install` runs, and puts it back if that fails. */
  async replace(install: () => Promise<void>): Promise<void> {
    const aside = this.#aside();
    await aside.#deleteDirs();
    await this.noteSwitch();
    await this.#units.request('mkdir', [this.#version]);
    await this.#moveTo(aside);
    try {
      await install();
    } catch (error) {
      // Nothing has run in what the failed build has left.
      await this.#deleteDirs(this.#switchNote);
      await aside.#moveTo(this);
      throw error;
    }
    await aside.#deleteDirs();
  }

  async delete(): Promise<void> {
    const aside = this.#aside();
    if (await this.#units.hasRelease(aside.#version)) await aside.#deleteDirs();
    await this.#deleteDirs();
    await rm(this.#inventory, { force: true });
  }

  async #findDamage(script: string, signal: AbortSignal): Promise<string | undefined> {
    const output = await this.#run('verifying the release', script, signal);
    const [count, ...findings] = output.trimEnd().split('\n');
    return describeDamage(findings, Number(count));
  }

  /** @param since The app's files are those that are newer than this one, if it exists. */
  async #deleteDirs(since?: string): Promise<void> {
    // This also restores the modes, which a build may have changed.
    await this.#units.request('mkdir', [this.#version]);
    const script = this.#action('empty', since ?? (await this.#since()), ...this.#discardTests());
    const { count, bytes } = writtenFilesIn(
      await this.#run('deleting the release', script, noSignal),
    );
    if (count === 0) await this.#units.request('rmdir', [this.#version]);
    else await setAside(this.#units, this.#version, bytes);
    await rm(this.#switchNote, { force: true });
  }

  /** The directories are never without the note, which is all that keeps the app's files. */
  async #moveTo(other: ReleaseJobs): Promise<void> {
    await unlessMissing(link(this.#switchNote, other.#switchNote));
    await this.#units.request('rename', [this.#version, other.#version]);
    await rm(this.#switchNote, { force: true });
  }

  /** A release of an earlier tserf may lack the note. */
  async #since(): Promise<string> {
    return (await exists(this.#switchNote)) ? this.#switchNote : this.#inventory;
  }

  #discardTests(): string[] {
    return ['-false', ...this.#options.discard.flatMap((each) => ['-o', ...findTestOf(each)])];
  }

  async #setGroup(group: string): Promise<void> {
    await this.#units.request('chgrp', [this.#version, group]).catch((cause) => {
      const problem = `cannot let the group ${group} in 'readable_by' read the release`;
      const remedy = 'it must exist, and the package tserf must be as new as the agent';
      throw new StepError(`${problem}: ${remedy}`, reasonOf(cause), { cause });
    });
  }

  /** The name cannot collide, because versions never start with an underscore. */
  #aside(): ReleaseJobs {
    return new ReleaseJobs(this.#units, `_${this.#version}`, this.#options);
  }

  #linkShared(dir: string, paths: readonly string[], use: 'used' | 'unused'): string {
    return `cd ${shellWord(dir)} || exit\n${linkSharedScript(this.#units.sharedDir, paths, use)}`;
  }

  #action(...words: string[]): string {
    return withArguments(jobProgram, [this.#dir, this.#writableDir, ...words]);
  }

  #run(name: string, script: string, signal: AbortSignal, slot = buildSlot): Promise<string> {
    const timeoutMs = this.#options.command_timeout;
    const options = { name, slot, version: this.#version, timeoutMs, signal };
    return this.#units.run(script, { ...options, remedy: timeoutRemedy });
  }
}

async function exists(path: string): Promise<boolean> {
  return (await unlessMissing(lstat(path))) !== undefined;
}

function writtenFilesIn(output: string): WrittenFiles {
  const [summary = '', ...paths] = output.trimEnd().split('\n');
  const [, count, bytes] = /^(\d+) (\d+)$/.exec(summary) ?? [];
  if (count === undefined) throw new StepError("cannot list the app's files", output);
  return { count: Number(count), bytes: Number(bytes), paths };
}
