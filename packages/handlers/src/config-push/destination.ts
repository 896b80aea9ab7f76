import { posix } from 'node:path';
import { TserfError } from '@tserf/agent/plugin';

/**
 * The parsed form of a push's resource name: `/etc/a.conf`, `/etc/tls/{a.crt,a.key}` or
 * `/etc/nginx/`.
 */
export type Destination =
  | { readonly type: 'files'; readonly dir: string; readonly paths: readonly string[] }
  | { readonly type: 'directory'; readonly dir: string };

/**
 * Paths are restricted to these characters, because any others could change the meaning of a shell
 * command that contains the path.
 */
const safePath = /^\/[\w./@%+=:,-]{0,1023}[\w@%+=:,-]$/;

export function isPushable(path: string): boolean {
  return safePath.test(path) && posix.normalize(path) === path;
}

/** @throws {TserfError} If a file cannot be pushed to this path. */
export function checkPath(path: string): void {
  if (isPushable(path)) return;
  throw new TserfError(
    'INVALID',
    `'${path}' is not an absolute path containing only letters, digits and the characters . _ - @ % + = : ,`,
  );
}

/** Builds the resource name for these files in a directory, regardless of their order. */
export function filesResource(dir: string, names: readonly string[]): string {
  return posix.join(dir, names.length === 1 ? `${names[0]}` : `{${names.toSorted().join(',')}}`);
}

/**
 * Parses a resource name. The name is untrusted, because any member can send one.
 *
 * @throws {TserfError} If the name is invalid.
 */
export function parseDestination(resource: string): Destination {
  if (resource.endsWith('/')) {
    const dir = resource.slice(0, -1);
    checkPath(dir);
    return { type: 'directory', dir };
  }
  const dir = posix.dirname(resource);
  const name = posix.basename(resource);
  const names = /^\{(.+)\}$/.exec(name)?.[1]?.split(',') ?? [name];
  const paths = names.map((each) => `${dir === '/' ? '' : dir}/${each}`);
  for (const path of paths) checkPath(path);
  if (filesResource(dir, [...new Set(names)]) === resource) return { type: 'files', dir, paths };
  checkPath(resource);
  throw new TserfError('INVALID', `'${resource}' is not normalized`);
}
