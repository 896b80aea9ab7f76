/**
 * Whether macOS has added this path to the user's files. It stores the extended attributes of `NAME`
 * as `._NAME`, which Finder puts in `__MACOSX` when it packs an archive, and Finder's settings as
 * `.DS_Store`. No source sends these, because an app would mistake them for its own files.
 *
 * @param path Relative to the top of the source, with forward slashes.
 */
export function isMacMetadata(path: string): boolean {
  return /(^|\/)(\._[^/]+|\.DS_Store)(\/|$)|^__MACOSX(\/|$)/.test(path);
}
