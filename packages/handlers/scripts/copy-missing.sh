#!/bin/sh
# Usage: copy-missing.sh DIRECTORY NAME ./PATH...
#
# Copies each path into the directory, unless it already exists there. Because existing files are never replaced, a
# partial copy would be permanent, so each copy is renamed into place only once it is complete.
# Prints "kept NAME/PATH" for each existing file whose content differs.
set -eu
to=$1 name=$2
shift 2

for path; do
  if [ -L "$to/$path" ]; then continue; fi
  if [ -e "$to/$path" ]; then
    if [ -f "$path" ] && [ ! -L "$path" ] && [ -f "$to/$path" ] && ! cmp -s "$path" "$to/$path"; then
      printf 'kept %s\n' "$name/${path#./}"
    fi
    continue
  fi
  above=${path%/*}
  parent=$to${above#.}
  if [ "$(cd -P "$parent" && pwd)" != "$parent" ]; then
    echo "cannot copy ${path#./}: $parent is a link, is behind one, or is not a directory" >&2
    exit 1
  fi
  draft=$parent/.tserf-new
  rm -rf "$draft"
  cp -RPp "$path" "$draft" || { rm -rf "$draft"; exit 1; }
  mv "$draft" "$to/$path"
done
