import { posix } from 'node:path';
import { decodeText, errorText } from '@tserf/agent/experimental';
import ignore, { type Ignore } from 'ignore';
import { ManifestError } from '../manifest/manifest.js';
import { isMacMetadata } from './mac-metadata.js';

export const ignoreFile = '.tserfignore';

const ignoreOptions = { ignorecase: false, allowRelativePaths: true };

/** One `.tserfignore`. */
interface IgnoreFile {
  /** The path of its directory, with a trailing slash unless it is the top. */
  readonly prefix: string;
  readonly patterns: Ignore;
  readonly lines: ReadonlySet<string>;
}

/** Whether a path is skipped regardless of the rules. In a worktree, `.git` is a file. */
export function isNeverSent(path: string): boolean {
  return ['.git', ignoreFile].includes(posix.basename(path)) || isMacMetadata(path);
}

export function refuseIgnoreFile(path: string): never {
  throw new ManifestError(`${path} must be a regular file of up to 1 MB`);
}

/**
 * The `.tserfignore` files that apply in one directory. Paths are relative to the top of the source,
 * and those of directories end with a slash.
 */
export class IgnoreRules {
  /** Innermost first. */
  readonly #files: readonly IgnoreFile[];

  constructor(files: readonly IgnoreFile[] = []) {
    this.#files = files;
  }

  /**
   * Adds the ignore file of the directory `prefix`.
   *
   * @throws {ManifestError} If a pattern cannot be decoded, so that it would match nothing.
   */
  with(prefix: string, content: Uint8Array): IgnoreRules {
    const text = textOf(prefix + ignoreFile, content);
    refuseWindowsPaths(prefix + ignoreFile, text);
    const patterns = ignore(ignoreOptions).add(text);
    const lines = new Set(text.split('\n').map((line) => line.trimEnd()));
    return new IgnoreRules([{ prefix, patterns, lines }, ...this.#files]);
  }

  /** Returns the rules for a subdirectory that is not ignored. */
  inside(directory: string): IgnoreRules {
    return new IgnoreRules(this.#files.map((file) => fileInside(directory, file)));
  }

  /** As in Git, the innermost file with a matching pattern wins. */
  ignores(path: string): boolean {
    for (const { prefix, patterns } of this.#files) {
      const { ignored, unignored } = patterns.test(path.slice(prefix.length));
      if (ignored || unignored) return ignored;
    }
    return false;
  }

  /** Whether a `!` line spells out the file's name or path. A wildcard may match it by accident. */
  includesByName(path: string): boolean {
    return this.#files.some(({ prefix, lines }) => {
      const relative = path.slice(prefix.length);
      return [posix.basename(path), relative, `/${relative}`].some((name) => lines.has(`!${name}`));
    });
  }
}

/** A backslash escapes the next character, so `logs\a.log` would match nothing. */
function refuseWindowsPaths(path: string, text: string): void {
  const isWindowsPath = (line: string) => /^[^#].*\\(\w|$)/.test(line.replaceAll('\\\\', '_'));
  const index = text.split(/\r?\n/).findIndex(isWindowsPath);
  if (index >= 0)
    throw new ManifestError(`${path}: line ${index + 1} has a backslash: use / in paths`);
}

function textOf(path: string, content: Uint8Array): string {
  try {
    return decodeText(content, 'all-but-comments');
  } catch (error) {
    throw new ManifestError(`${path}: ${errorText(error)}`);
  }
}

/**
 * If an inner ignore file re-includes a directory, outer patterns that match it must not apply to
 * its contents.
 */
function fileInside(directory: string, file: IgnoreFile): IgnoreFile {
  const relative = directory.slice(file.prefix.length);
  if (!file.patterns.ignores(relative)) return file;
  // Replace each path component with a wildcard, which avoids having to escape the names. This is
  // safe because the resulting rules are used only inside this directory.
  const negation = `!/${relative.replace(/[^/]+/g, '*')}`;
  return { ...file, patterns: ignore(ignoreOptions).add(file.patterns).add(negation) };
}
