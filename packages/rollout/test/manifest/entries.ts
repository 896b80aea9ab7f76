import {
  comparePaths,
  type DirectoryEntry,
  type Entry,
  type FileEntry,
  type LinkEntry,
  sha256Of,
} from '../../src/manifest/manifest.js';

export function file(path: string, text = path): FileEntry {
  const size = Buffer.byteLength(text);
  return { path, type: 'file', mode: 0o644, size, sha256: size === 0 ? [] : [sha256Of(text)] };
}

export function directory(path: string): DirectoryEntry {
  return { path, type: 'directory', mode: 0o755 };
}

export function link(path: string, target: string): LinkEntry {
  return { path, type: 'link', target };
}

export function sorted(entries: readonly Entry[]): Entry[] {
  return entries.toSorted((one, other) => comparePaths(one.path, other.path));
}
