import { type Entry, type ManifestLimits, parentOf } from '../manifest/manifest.js';
import { FileSet } from './file-set.js';
import { IgnoreRules, ignoreFile, isNeverSent, refuseIgnoreFile } from './ignore-rules.js';

/**
 * Leaves out what {@link readDirectory} would, for files that come from elsewhere, such as an archive.
 *
 * @returns The remaining files, and the topmost paths that a `.tserfignore` has excluded. Closing
 *   `files` closes `all`.
 * @throws {ManifestError} If no file remains, or an ignore file is a link or is too large.
 */
export function applyIgnoreFiles(
  all: FileSet,
  limits: ManifestLimits,
): { readonly files: FileSet; readonly ignored: readonly string[] } {
  const byPath = new Map(all.contents.entries.map((entry) => [entry.path, entry]));
  const withOwnFile = (prefix: string, outer: IgnoreRules) => {
    const own = byPath.get(prefix + ignoreFile);
    if (own === undefined) return outer;
    if (own.type !== 'file' || own.sha256.length > 1) return refuseIgnoreFile(own.path);
    return outer.with(prefix, Buffer.concat(own.sha256.map((hash) => all.read(hash))));
  };
  const rulesByDir = new Map([['', withOwnFile('', new IgnoreRules())]]);
  const sent: Entry[] = [];
  const ignored: string[] = [];
  const includedByName = new Set<string>();
  // A manifest lists each directory before its contents.
  for (const entry of all.contents.entries) {
    const { path, type } = entry;
    const rules = rulesByDir.get(parentOf(path));
    if (rules === undefined || isNeverSent(path)) continue;
    if (rules.ignores(type === 'directory' ? `${path}/` : path)) {
      ignored.push(path);
      continue;
    }
    sent.push(entry);
    if (rules.includesByName(path)) includedByName.add(path);
    if (type === 'directory')
      rulesByDir.set(path, withOwnFile(`${path}/`, rules.inside(`${path}/`)));
  }
  const files = sent.length === byPath.size ? all : new FileSet(sent, all, limits, includedByName);
  return { files, ignored };
}
