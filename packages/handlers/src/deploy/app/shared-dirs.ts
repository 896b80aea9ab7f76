import { shellWord } from '@tserf/agent/plugin';

/**
 * Copies each given path into the directory `$1`, unless it already exists there. Because existing
 * files are never replaced, a partial copy would be permanent, so each copy is renamed into place
 * only once it is complete.
 */
const copyScript = `to=$1
shift
for path; do
  if [ -e "$to/$path" ] || [ -L "$to/$path" ]; then continue; fi
  above=\${path%/*}
  parent=$to\${above#.}
  if [ "$(cd -P "$parent" && pwd)" != "$parent" ]; then
    echo "cannot copy \${path#./}: $parent is a link, is behind one, or is not a directory"
    exit 1
  fi
  draft=$parent/.tserf-new
  rm -rf "$draft"
  cp -RPp "$path" "$draft" || { rm -rf "$draft"; exit 1; }
  mv "$draft" "$to/$path"
done`;

/**
 * Builds a POSIX shell script that replaces paths in the current directory (a release) with links
 * to the directories of the same name in `sharedDir`. Any files that the release has at those paths
 * are first copied to `sharedDir`, unless they already exist there. The script never deletes or
 * overwrites anything in `sharedDir`, and sets the variable `relinked` if it changed the release.
 */
export function linkSharedScript(sharedDir: string, paths: readonly string[]): string {
  const calls = paths.map((path) => `link_shared ${shellWord(path)}`);
  return `set -e
shared=${shellWord(sharedDir)}
link_shared() {
  mkdir -p "$shared/$1"
  [ "$(readlink "./$1")" != "$shared/$1" ] || return 0
  parent=$(dirname "./$1")
  mkdir -p "$parent"
  # Behind a link, the path could be in the shared directory already, and must not be deleted.
  if [ "$(cd -P "$parent" && pwd)" != "$(pwd -P)\${parent#.}" ]; then
    echo "cannot share $1: a directory above it is a link"
    exit 1
  fi
  if [ ! -L "./$1" ] && [ -d "./$1" ]; then
    (cd "./$1" && find . -exec sh -ec ${shellWord(copyScript)} sh "$(cd -P "$shared/$1" && pwd)" {} +)
  elif [ ! -L "./$1" ] && [ -e "./$1" ]; then
    echo "cannot share $1: it is a file, and only directories can be shared"
    exit 1
  fi
  rm -rf "./$1"
  ln -s "$shared/$1" "./$1"
  relinked=yes
}
${calls.join('\n')}
`;
}

/** Whether a path of a release is one of the shared directories, or inside one. */
export function isShared(path: string, shared: readonly string[]): boolean {
  return shared.some((dir) => path === dir || path.startsWith(`${dir}/`));
}
