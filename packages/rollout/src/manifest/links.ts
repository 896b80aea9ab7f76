// See docs/internals/protocol/content.md, "Links".

import { type Entry, type LinkEntry, ManifestError } from './manifest.js';

/** Linux fails with ELOOP after following this many links. Other systems have lower limits. */
const followLimit = 40;

/**
 * A symbolic link that points outside the tree. Whether such a link is allowed can only be decided
 * by the node that installs it.
 */
export interface ExternalLink {
  readonly path: string;
  /** Absolute, or relative to the root of the tree. `..` occurs only at the start. */
  readonly destination: string;
}

interface Directory {
  readonly parent: Directory | undefined;
  readonly children: Map<string, Directory | LinkEntry>;
}

/**
 * Resolves each link as the kernel would: a component at a time, following other links before
 * applying `..`.
 *
 * @param entries Sorted, with a directory entry for every parent.
 * @throws {ManifestError} If the destination of a link depends on something that the manifest does
 *   not describe.
 */
export function externalLinks(entries: readonly Entry[]): ExternalLink[] {
  const top: Directory = { parent: undefined, children: new Map() };
  const links: { readonly link: LinkEntry; readonly parent: Directory }[] = [];
  const ancestors = [top];
  for (const entry of entries) {
    if (entry.type === 'file') continue;
    const names = entry.path.split('/');
    const parent = ancestors[names.length - 1] ?? top;
    const child = entry.type === 'link' ? entry : { parent, children: new Map() };
    parent.children.set(names.at(-1) ?? '', child);
    if ('target' in child) links.push({ link: child, parent });
    else ancestors[names.length] = child;
  }
  return links.flatMap(({ link, parent }) => {
    const destination = resolve(link, parent);
    return destination === undefined ? [] : { path: link.path, destination };
  });
}

/** Returns undefined if the link resolves inside the tree, or loops. */
function resolve(link: LinkEntry, start: Directory): string | undefined {
  let directory = start;
  // The remaining components, as a stack.
  const pending: string[] = [];
  const remaining = () => pending.toReversed();
  let next: Directory | LinkEntry | undefined = link;
  for (let follows = 0; next !== undefined;) {
    if ('target' in next) {
      follows += 1;
      if (follows > followLimit) return undefined;
      pending.push(...componentsOf(next.target).reverse());
      if (next.target.startsWith('/')) return `/${descending(link, remaining()).join('/')}`;
    } else directory = next;

    const name = pending.pop();
    if (name === undefined) return undefined;
    if (name === '..' && directory.parent === undefined) {
      const ups = ['..'];
      while (pending.at(-1) === '..') ups.push(pending.pop() as string);
      return [...ups, ...descending(link, remaining())].join('/');
    }
    next = name === '..' ? directory.parent : directory.children.get(name);
  }
  descending(link, remaining());
  return undefined;
}

/**
 * Returns the remaining components, or throws if any of them is `..`. After a name that is not a
 * directory in the manifest, `..` could lead anywhere, because that name could be a link or later
 * become one.
 */
function descending({ path, target }: LinkEntry, names: readonly string[]): readonly string[] {
  if (!names.includes('..')) return names;
  throw new ManifestError(
    `the link ${path} → ${target} cannot be checked, because '..' follows a path that is not an uploaded directory`,
  );
}

function componentsOf(target: string): string[] {
  return target.split('/').filter((name) => name !== '' && name !== '.');
}
