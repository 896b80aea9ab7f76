#!/bin/sh
# Usage: link-shared.sh COPY_PROGRAM SHARED_DIR used|unused PATH...
#
# Replaces paths in the current directory (a release) with links to the directories of the same name in SHARED_DIR, and
# prints a line for each new link. Files that the release has at those paths are first copied by COPY_PROGRAM, which is
# the text of copy-missing.sh. Nothing in SHARED_DIR is ever deleted or overwritten. If the app has used the release, the
# files that can't be copied for that reason stay in it, under .tserf-replaced.
set -eu
copy_program=$1 shared=$2 use=$3
shift 3

for path; do
  mkdir -p "$shared/$path"
  [ "$(readlink "./$path")" != "$shared/$path" ] || continue
  parent=$(dirname "./$path")
  mkdir -p "$parent"
  # Behind a link, the path could be in the shared directory already, and must not be deleted.
  if [ "$(cd -P "$parent" && pwd)" != "$(pwd -P)${parent#.}" ]; then
    echo "cannot share $path: a directory above it is a link" >&2
    exit 1
  fi
  if [ ! -L "./$path" ] && [ -d "./$path" ]; then
    to=$(cd -P "$shared/$path" && pwd)
    aside=
    [ "$use" = unused ] || aside=$(pwd -P)/.tserf-replaced/$(date +%s)/$path
    (cd "./$path" && find . -exec sh -c "$copy_program" sh "$to" "$path" "$aside" {} +)
  elif [ ! -L "./$path" ] && [ -e "./$path" ]; then
    echo "cannot share $path: it is a file, and only directories can be shared" >&2
    exit 1
  fi
  rm -rf "./$path"
  ln -s "$shared/$path" "./$path"
  echo "linked $path"
done
