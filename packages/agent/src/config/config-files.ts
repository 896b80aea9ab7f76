import { createReadStream } from 'node:fs';
import { readdir, realpath, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import {
  byCodePoint,
  decodeText,
  errorCode,
  readAtMost,
  systemErrorText,
  TextError,
} from '@tserf/core/internal';
import { ConfigError } from './config-error.js';
import type { Layer } from './origin.js';
import { placeText } from './origin.js';
import type { SettingPath } from './setting.js';
import { type Position, type Problem, SourceSyntaxError, type SourceValue } from './source-tree.js';

/** Larger than any real configuration, but small enough to read quickly at startup. */
export const configLimitBytes = 4 * 1024 * 1024;

/**
 * `.tmp-ID.NAME` is a temporary copy of `NAME` that a tool validates and then renames. The copy
 * keeps the original extension, so the agent skips it by this prefix to avoid reading a file that
 * is incomplete or about to be rejected.
 */
export const temporaryPrefix = /^\.tmp-[^.]+\./;

/** npm creates these when a plugin is installed next to the configuration. */
const npmFiles = ['package.json', 'package-lock.json'];

/** The metadata that macOS writes beside a file, and the lock files of Emacs. */
const editorFiles = /^\.[_#]/;

/** Describes the contents of an application's configuration files. */
export interface ConfigFormat<Settings extends object> {
  /** Rejects with a `SourceSyntaxError` for text that is not valid YAML or JSON. */
  decode(
    text: string,
    file: { readonly path: string; readonly isYaml: boolean },
  ): Promise<Decoded<Settings>>;
  /** Returns the paths that these settings refer to, such as a keyring file. */
  filesNamedBy(layer: Layer<Settings>): string[];
}

export interface Decoded<Settings> {
  /** The settings that passed type validation. */
  readonly settings: Settings;
  readonly root: SourceValue;
  /** Returns a value and its position. A missing value has the position of its nearest ancestor. */
  readonly find: (path: SettingPath) => {
    readonly at: Position;
    readonly source: SourceValue | undefined;
  };
  readonly problems: readonly Problem[];
}

/**
 * A configuration file that has been read. If `error` is set, the agent won't start, and the layer
 * contains only the valid settings.
 */
export interface ReadFile<Settings extends object> {
  readonly file: string;
  readonly layer?: Layer<Settings>;
  readonly error?: ConfigError | undefined;
}

/**
 * Reads the files and directories given by `-config-file` and `-config-dir`, in order
 * (protocol/agent §2.1), without stopping at invalid files. `fromFlags` holds the settings from the
 * command line.
 *
 * A file that is listed explicitly may have any name. In a directory, only `.json`, `.yaml` and
 * `.yml` files are read, sorted bytewise by name. Files that a setting refers to (such as the
 * keyring), the JSON Schema, npm's and editors' files, and temporary copies are skipped.
 */
export async function readConfigFiles<Settings extends object>(
  paths: readonly string[],
  format: ConfigFormat<Settings>,
  fromFlags?: Layer<Settings>,
): Promise<ReadFile<Settings>[]> {
  const files: (ReadFile<Settings> & { readonly identity: string | undefined })[] = [];
  for (const path of paths) {
    const found = await attempt(() => configFilesAt(path));
    if (found instanceof ConfigError) {
      files.push({ file: path, error: found, identity: undefined });
      continue;
    }
    for (const file of found) {
      const identity = file === path ? undefined : await identityOf(file);
      const read = await attempt(() => readConfigFile(file, format));
      files.push({ file, identity, ...(read instanceof ConfigError ? { error: read } : read) });
    }
  }
  const ofFiles = files.flatMap(({ layer }) => layer ?? []);
  const others: string[] = [];
  // Resolve the paths one at a time, because on a hung disk each concurrent call would tie up a
  // thread.
  for (const path of [...(fromFlags ? [fromFlags] : []), ...ofFiles].flatMap(format.filesNamedBy))
    others.push(await identityOf(path));
  return files.filter(({ identity }) => identity === undefined || !others.includes(identity));
}

/** Returns a file's canonical path, resolving symlinks. */
function identityOf(path: string): Promise<string> {
  return realpath(path).catch(() => resolve(path));
}

async function attempt<T>(read: () => Promise<T>): Promise<T | ConfigError> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof ConfigError) return error;
    throw error;
  }
}

/** Lists the configuration files in a directory. Any other path is returned as is. */
async function configFilesAt(path: string): Promise<string[]> {
  const found = await reading(path, () => stat(path));
  if (!found.isDirectory()) return [path];
  const entries = await reading(path, () => readdir(path, { withFileTypes: true }));
  return entries
    .filter((entry) => !entry.isDirectory() && isConfigFileName(entry.name))
    .map((entry) => entry.name)
    .sort(byCodePoint)
    .map((name) => join(path, name));
}

/** Whether the agent reads a file of this name in a configuration directory. Serf skips `.JSON`. */
function isConfigFileName(name: string): boolean {
  if (temporaryPrefix.test(name) || editorFiles.test(name) || npmFiles.includes(name)) return false;
  return !/\.schema\.\w+$/.test(name) && (name.endsWith('.json') || isYamlPath(name));
}

function isYamlPath(path: string): boolean {
  return /\.ya?ml$/i.test(path);
}

/**
 * Reads one file. `.yaml` and `.yml` files are parsed as YAML, and everything else as JSON, as in
 * Serf.
 *
 * @throws {ConfigError} If the file cannot be read at all.
 */
async function readConfigFile<Settings extends object>(
  path: string,
  format: ConfigFormat<Settings>,
): Promise<Pick<ReadFile<Settings>, 'layer' | 'error'>> {
  const bytes = await bytesOf(path);
  const isYaml = isYamlPath(path);
  try {
    const text = decodeText(bytes, isYaml ? 'by-parser' : 'all');
    const { settings, root, find, problems } = await format.decode(text, { path, isYaml });
    return {
      layer: {
        settings,
        file: { path, root },
        origin: (inner) => ({ type: 'file', file: path, path: inner, ...find(inner) }),
      },
      error: problems.length === 0 ? undefined : badFile(path, problems),
    };
  } catch (error) {
    if (error instanceof TextError)
      throw badFile(path, [
        { at: { line: error.line, column: 1 }, text: `the line ${error.problem}` },
      ]);
    if (!(error instanceof SourceSyntaxError)) throw error;
    throw badFile(path, [{ at: error.at, text: error.message }], error);
  }
}

function badFile(path: string, problems: readonly Problem[], cause?: Error): ConfigError {
  const lines = problems.map(({ at, text }) => `${placeText(path, at)}: ${text}`);
  const [only = ''] = lines;
  const text = lines.length === 1 ? only : `${lines.length} problems:\n    ${lines.join('\n    ')}`;
  return new ConfigError('BAD_FILE', `Error decoding '${path}': ${text}`, {
    cause,
    problems: lines,
  });
}

async function bytesOf(path: string): Promise<Buffer> {
  const bytes = await reading(path, () => readAtMost(createReadStream(path), configLimitBytes));
  if (bytes !== undefined) return bytes;
  const message = `Error reading '${path}': larger than ${configLimitBytes} bytes`;
  throw new ConfigError('UNREADABLE_FILE', message);
}

async function reading<T>(path: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (cause) {
    const [verb, step] = errorCode(cause) === 'EISDIR' ? ['decoding', 'read'] : ['reading', 'open'];
    const message = `Error ${verb} '${path}': ${step} ${path}: ${systemErrorText(cause)}`;
    throw new ConfigError('UNREADABLE_FILE', message, { cause });
  }
}
