#!/bin/sh
# Usage: link-dependencies.sh INSTALL_DIR RELEASE_DIR OWN_DIR... -- INPUT...
#
# Makes a release look as if `install` had run in it. A directory that the command has created, such as node_modules, becomes
# a real one with a link for each entry, so that a build can add its caches. Single files are copied.
set -eu
from=$1
cd "$2"
shift 2

# Usage: is_input PATH INPUT...
is_input() {
  candidate=$1
  shift
  for input; do case $candidate in "./$input" | "./$input"/*) return 0 ;; esac; done
  return 1
}

exists() { [ -e "$1" ] || [ -L "$1" ]; }

is_directory() { [ -d "$1" ] && [ ! -L "$1" ]; }

# Usage: merge DIRECTORY INPUT... Both sides have the directory.
merge() (
  dir=$1
  shift
  for source in "$from${dir#.}"/* "$from${dir#.}"/.[!.]* "$from${dir#.}"/..?*; do
    exists "$source" || continue
    path=$dir/${source##*/}
    if is_directory "$source" && is_directory "$path"; then
      merge "$path" "$@"
    elif is_directory "$source" && ! exists "$path"; then
      mkdir "$path"
      find "$source" -mindepth 1 -maxdepth 1 -exec sh -c 'ln -s "$@" "$0"' "$path" {} +
    elif ! exists "$path"; then
      cp -Pp "$source" "$path"
    elif ! is_input "$path" "$@" || is_directory "$source" || is_directory "$path"; then
      echo "'install' has created ${path#./}, which the release has too (add it to .tserfignore, or to 'inputs')" >&2
      exit 1
    elif ! cmp -s "$source" "$path"; then
      # The command has updated an input, such as a lock file.
      rm -f "$path"
      cp -Pp "$source" "$path"
    fi
  done
)

while [ "$1" != -- ]; do
  if exists "$from/$1"; then
    echo "'install' cannot create $1 or have inputs there, because it is in 'shared', 'writable' or 'assets' (leave that to 'build')" >&2
    exit 1
  fi
  shift
done
shift

merge . "$@"
