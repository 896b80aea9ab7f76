import { posix } from 'node:path';

/** What the resource of a push names: `/etc/a.conf`, `/etc/tls/{a.crt,a.key}` or `/etc/nginx/`. */
export type Destination =
  | { readonly type: 'files'; readonly dir: string; readonly paths: readonly string[] }
  | { readonly type: 'directory'; readonly dir: string };

/** Other characters could change the meaning of a command that contains the path. */
const safePath = /^\/[\w./@%+=:,-]{0,1023}[\w@%+=:,-]$/;

/** Why this is no path for a pushed file; undefined if it is one. */
export function pathProblem(path: string): string | undefined {
  if (safePath.test(path) && posix.normalize(path) === path) return undefined;
  return `'${path}' is not an absolute path of letters, digits and the characters . _ - @ % + = : ,`;
}

/** The resource for these files in a directory. It does not depend on their order. */
export function filesResource(dir: string, names: readonly string[]): string {
  return posix.join(dir, names.length === 1 ? `${names[0]}` : `{${names.toSorted().join(',')}}`);
}

/** Returns what is wrong with the name if it is not a destination. Any member can choose it. */
export function parseDestination(resource: string): Destination | string {
  if (resource.endsWith('/')) {
    const dir = resource.slice(0, -1);
    return pathProblem(dir) ?? { type: 'directory', dir };
  }
  const dir = posix.dirname(resource);
  const name = posix.basename(resource);
  const names = /^\{(.+)\}$/.exec(name)?.[1]?.split(',') ?? [name];
  const paths = names.map((each) => `${dir === '/' ? '' : dir}/${each}`);
  const problem = paths.map(pathProblem).find((each) => each !== undefined);
  if (problem !== undefined) return problem;
  if (filesResource(dir, [...new Set(names)]) === resource) return { type: 'files', dir, paths };
  return pathProblem(resource) ?? `'${resource}' is not normalized`;
}

/** Whether two resources name the same file, or one is a directory that contains a part of the other. */
export function overlaps(one: string, other: string): boolean {
  const isWithin = (path: string, place: string) =>
    path === place || (place.endsWith('/') && path.startsWith(place));
  const others = placesOf(other);
  return placesOf(one).some((path) =>
    others.some((place) => isWithin(path, place) || isWithin(place, path)),
  );
}

/** A directory keeps its final slash. */
function placesOf(resource: string): readonly string[] {
  const destination = resource.endsWith('}') ? parseDestination(resource) : resource;
  return typeof destination !== 'string' && destination.type === 'files'
    ? destination.paths
    : [resource];
}
