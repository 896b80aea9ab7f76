#!/bin/sh
# Usage: copy-missing.sh DIRECTORY ./PATH...
#
# Copies each path into the directory, unless it already exists there. Because existing files are never replaced, a
# partial copy would be permanent, so each copy is renamed into place only once it is complete.
set -eu
to=$1
shift

for path; do
  if [ -e "$to/$path" ] || [ -L "$to/$path" ]; then continue; fi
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
