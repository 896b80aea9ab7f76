// The files that an app has written into a release. See docs/reference/app-runtime.md, "Files that
// an app writes".

import { shortList } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';

/**
 * Caches, logs, and dependencies, which can be installed again. An ordinary word such as `log` counts
 * only in its usual places, because visitors may choose the names of their uploads.
 */
export const defaultDiscard = [
  ...['.cache', '__pycache__', '*.pyc', '.next', '.npm', 'node_modules', '.venv'],
  ...['/venv', '/vendor', '/tmp', '/cache', '/var/cache', '/bootstrap/cache', '/storage/framework'],
  ...['/log', '/logs', '/var/log', '/storage/logs', '/*.log', '/*.log.*', '/nohup.out', '/*.pid'],
];

/** The syntax is the part of `find`'s that `discardRegexes` implements too. */
export const discardPatternSchema = z
  .string()
  .max(200)
  .regex(
    /^(\/?[^/?[\\!\p{Cc}][^/?[\\\p{Cc}]*)(\/[^/?[\\\p{Cc}]+)*\/?$/u,
    'must be a name such as *.log or a path such as /var/cache, with no wildcard but *',
  )
  .refine((pattern) => !/(^|\/)\.\.?(\/|$)/.test(pattern), 'must not contain . or .. as a name');

/** How many of the files a deploy names. */
export const namedLimit = 3;

export interface WrittenFiles {
  readonly count: number;
  readonly bytes: number;
  /** The first `namedLimit` of them. */
  readonly paths: readonly string[];
}

/** A directory with files that the app has written, and that its running release doesn't have. */
export interface LeftFiles {
  readonly dir: string;
  /** Undefined if the size is unknown. */
  readonly bytes: number | undefined;
}

/** A pattern with a slash is a path from the top of the release. Any other is a name at any depth. */
function parsePattern(pattern: string): { readonly glob: string; readonly isPath: boolean } {
  const text = pattern.replace(/\/$/, '');
  return { glob: text.replace(/^\//, ''), isPath: text.includes('/') };
}

/** Returns the test of `find` for a pattern. */
export function findTestOf(pattern: string): string[] {
  const { glob, isPath } = parsePattern(pattern);
  if (!isPath) return ['-name', glob];
  // In a path, `find` lets `*` match slashes too.
  const deeper = `./${'*/'.repeat(glob.split('/').length)}*`;
  return ['-path', `./${glob}`, '!', '-path', deeper];
}

/** Each regex matches a path itself, whatever the directories above it are. */
export function discardRegexes(patterns: readonly string[]): RegExp[] {
  return patterns.map(parsePattern).map(({ glob, isPath }) => {
    const source = glob.split('*').map(RegExp.escape).join('[^/]*');
    return new RegExp(`${isPath ? '^' : '(^|/)'}${source}$`);
  });
}

/** Names a directory for the files of a release. Each call returns a later name. */
export function asideNameOf(version: string): string {
  return `${version}-${new Date().toISOString().replace(/[-:.]/g, '')}`;
}

export function leftBehindRemark(version: string, { count, bytes, paths }: WrittenFiles): string {
  return `leaves ${shortList(paths, namedLimit, count)} (${sizeText(bytes)}) behind in ${version}, where they are kept: list directories with data in 'shared', and caches in 'discard'`;
}

export function leftFilesWarning(left: readonly LeftFiles[]): string | undefined {
  if (left.length === 0) return undefined;
  const sizes = left.flatMap(({ bytes }) => bytes ?? []);
  const total = sizes.reduce((sum, bytes) => sum + bytes, 0);
  const amount = sizes.length === left.length ? sizeText(total) : 'some';
  const dirs = left.map(({ dir }) => dir);
  return `earlier releases have left ${amount} of the app's files in ${shortList(dirs, 8)} (move the files that you need to 'shared', and delete the others)`;
}

function sizeText(bytes: number): string {
  if (bytes < 1e3) return `${bytes} bytes`;
  if (bytes < 1e6) return `${Math.round(bytes / 1e3)} kB`;
  return bytes < 1e9 ? `${(bytes / 1e6).toFixed(1)} MB` : `${(bytes / 1e9).toFixed(1)} GB`;
}
