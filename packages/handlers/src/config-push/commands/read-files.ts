import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { basename, posix } from 'node:path';
import { readAtMost, systemErrorText } from '@tserf/agent/experimental';
import { CommandError } from '@tserf/command';
import {
  FileSet,
  ManifestBudget,
  type ManifestLimits,
  readDirectory,
  sha256Of,
} from '@tserf/rollout/commands';
import { checkPath, filesResource, parseDestination } from '../destination.js';
import { usualMode } from '../modes.js';

/** Maximum length of a resource name. */
const resourceLimit = 1_024;

/** A file that is about to be pushed. */
export interface LocalFile {
  /** The absolute path on the nodes. */
  readonly path: string;
  /** The name on this machine, if it may differ from the one on the nodes. */
  readonly localName?: string;
  readonly bytes: Uint8Array;
  /** Undefined unless the source is a regular file. */
  readonly sourceMode: number | undefined;
}

/**
 * Returns the resource named by the command line. As with `cp`, `-path` is a directory if there are
 * several files or if it ends with a slash.
 *
 * @throws {CommandError | TserfError}
 */
export async function resourceOf(sources: readonly string[], path: string): Promise<string> {
  const dirs: string[] = [];
  for (const source of sources) if ((await statOf(source)).isDirectory()) dirs.push(source);
  if (dirs.length > 0 && sources.length > 1)
    throw new CommandError(`${dirs[0]} is a directory: push it on its own`);
  if (dirs.length > 0) return checkResource(path.replace(/\/*$/, '/'));
  if (sources.length === 1 && !path.endsWith('/')) {
    checkPath(path);
    return path;
  }
  const names = sources.map((source) => basename(source));
  const duplicate = names.find((name, index) => names.indexOf(name) !== index);
  if (duplicate !== undefined) throw new CommandError(`two files are named ${duplicate}`);
  const withComma = names.length > 1 ? names.find((name) => name.includes(',')) : undefined;
  if (withComma !== undefined)
    throw new CommandError(`${withComma} contains a comma: push it on its own, or in a directory`);
  return checkResource(filesResource(path, names));
}

/**
 * Reads the files for a resource.
 *
 * @throws {CommandError | TserfError}
 */
export async function readFiles(
  sources: readonly string[],
  resource: string,
  limits: ManifestLimits,
): Promise<LocalFile[]> {
  if (resource.endsWith('/')) return readTree(sources[0] ?? '', resource, limits);
  const budget = new ManifestBudget(limits);
  const files: LocalFile[] = [];
  for (const source of sources) {
    const stats = await statOf(source);
    // A pipe has no size, so the budget is spent on what has been read.
    const bytes = await readAtMost(createReadStream(source), limits.maxBytes).catch((error) => {
      throw unreadable(source, error);
    });
    if (bytes === undefined) throw budget.sizeError(source);
    budget.spend(source, bytes.length);
    const path =
      sources.length > 1 ? posix.join(posix.dirname(resource), basename(source)) : resource;
    // The mode of a pipe is meaningless, and so is that of the deleted file behind a here-document.
    const sourceMode = stats.isFile() && stats.nlink > 0 ? stats.mode : undefined;
    files.push({
      path,
      localName: basename(source),
      bytes,
      sourceMode,
    });
  }
  return files;
}

/**
 * Returns the file set and its version. The version is a prefix of the file's SHA-256 for a single
 * file, and of the manifest's SHA-256 otherwise.
 *
 * @param modes By path. Undefined if the push sets a mode for all files.
 */
export function versionOf(
  resource: string,
  local: readonly LocalFile[],
  limits: ManifestLimits,
  modes: ReadonlyMap<string, number> | undefined,
) {
  const dir = resource.endsWith('/') ? resource : posix.dirname(resource);
  const byName = new Map(local.map((file) => [posix.relative(dir, file.path), file]));
  const contents = new Map([...byName].map(([name, { bytes }]) => [name, bytes]));
  const modeOf = (name: string) =>
    modes?.get(posix.join(dir, name)) ?? usualMode(byName.get(name)?.sourceMode);
  const files = FileSet.of(contents, limits, modeOf);
  const single = local.find(({ path }) => path === resource);
  return { files, version: (single ? sha256Of(single.bytes) : files.manifest).slice(0, 8) };
}

function readTree(source: string, dir: string, limits: ManifestLimits): LocalFile[] {
  const tree = readDirectory(source, limits);
  return tree.contents.entries.flatMap((entry) => {
    if (entry.type === 'directory') return [];
    const path = dir + entry.path;
    if (entry.type === 'link')
      throw new CommandError(
        `${entry.path} is a link: replace it with a copy of its target, or list it in .tserfignore`,
      );
    checkPath(path);
    const bytes = Buffer.concat(entry.sha256.map((hash) => tree.read(hash)));
    return { path, bytes, sourceMode: entry.mode };
  });
}

function checkResource(resource: string): string {
  parseDestination(resource);
  if (resource.length <= resourceLimit) return resource;
  throw new CommandError(
    'too many file names for one push: put the files in a directory and push that',
  );
}

function statOf(source: string) {
  return stat(source).catch((error) => {
    throw unreadable(source, error);
  });
}

function unreadable(source: string, error: unknown): CommandError {
  return new CommandError(`cannot read ${source}: ${systemErrorText(error)}`);
}
