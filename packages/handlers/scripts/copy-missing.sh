#!/bin/sh
# Usage: copy-missing.sh DIRECTORY NAME ASIDE_DIR ./PATH...
#
# Copies each path into the directory, unless it already exists there. Because existing files are never replaced, a
# partial copy would be permanent, so each copy is renamed into place only once it is complete.
# Prints "kept NAME/PATH" for each existing file whose content differs. Unless ASIDE_DIR is empty, a file that was
# not copied goes there instead.
set -eu
to=$1 name=$2 aside=$3
shift 3

for path; do
  if [ -e "$to/$path" ] || [ -L "$to/$path" ]; then
    if [ -L "$path" ] || [ ! -f "$path" ]; then continue; fi
    if [ ! -L "$to/$path" ] && [ -f "$to/$path" ]; then
      if cmp -s "$path" "$to/$path"; then continue; fi
      printf 'kept %s\n' "$name/${path#./}"
    fi
    [ -z "$aside" ] || (umask 077 && mkdir -p "$aside/${path%/*}" && cp -p "$path" "$aside/$path")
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
