#!/bin/sh
# Usage: release-job.sh RELEASE_DIR WRITABLE_DIR ACTION [ARGUMENT...]
#
# Works on one release of an app with `run`, as the app's user.
#
#   unpack                       installs the tar archive on standard input
#   assets PREVIOUS_DIR PATH...  adds the files that only the previous release has in these directories
#   writable PATH...             moves directories to WRITABLE_DIR, and prints a line for each new link
#   seal                         syncs the release to disk, and prints its inventory
#   verify INVENTORY PATH...     prints the number of damaged files, and describes the first three; PATH is a writable one
#   recheck INVENTORY            like verify, if any inode has changed since the inventory was taken
#   written SINCE TEST...        prints the number, the size and the first three of the files that the app has written
#   empty SINCE TEST...          deletes everything else, and prints the same
#
# The app has written the files in WRITABLE_DIR that are newer than the file SINCE, if that exists, unless a TEST of find
# matches them or a directory above them.
set -eu
export LC_ALL=C

release=$1 writable=$2 action=$3
shift 3
cd "$release"

fail() {
  echo "$*" >&2
  exit 1
}

# Lists the current directory's types, modes and link targets, and each file's hash. Skips Python's bytecode
# cache, which can change at any time. b2sum is three times as fast as sha256sum on Debian 12.
#
# Unreadable files are skipped. The running app can kill any step, which would go unnoticed in a pipeline.
list_files() {
  find . -name __pycache__ -prune -o -printf '%y%m%l\t%P\n' -type f -fprintf /tmp/files '%P\0' >/tmp/list || [ $? = 1 ]
  xargs -0 -r b2sum --length=256 -- </tmp/files >/tmp/hashes || [ $? = 123 ]
  sed 's/  /\t/' /tmp/hashes >>/tmp/list
  sort /tmp/list
} 2>/dev/null

# Tools such as Go make their directories read-only.
unlock() { find "$@" -ignore_readdir_race -type d ! -perm -700 -exec chmod u+rwx {} ';'; }

# Usage: clear_dirs DIRECTORY...
clear_dirs() {
  find "$@" -mindepth 1 -delete 2>/dev/null && return
  unlock "$@"
  find "$@" -mindepth 1 -delete
}

# Usage: written SINCE TEST... It also lists the files in /tmp/written.
written() (
  since=$1
  shift
  cd "$writable"
  : >/tmp/written
  : >/tmp/sizes
  if [ -e "$since" ]; then
    unlock .
    find . -ignore_readdir_race -mindepth 1 '(' "$@" ')' -prune -o \
      -type f -cnewer "$since" -fprint0 /tmp/written -fprintf /tmp/sizes '%s\n'
  fi
  sort -z -o /tmp/written /tmp/written
  bytes=0
  while read -r size; do bytes=$((bytes + size)); done </tmp/sizes
  echo "$(wc -l </tmp/sizes) $bytes"
  head -z -n 3 /tmp/written | tr '\n\0' '?\n' | cut -c 3-
)

empty() {
  written "$@"
  clear_dirs "$release"
  if [ ! -s /tmp/written ]; then
    clear_dirs "$writable"
    return
  fi
  cd "$writable"
  find . ! -type d -fprint0 /tmp/all
  sort -z -o /tmp/all /tmp/all
  comm -z -23 /tmp/all /tmp/written >/tmp/others
  xargs -0 -r rm -f -- </tmp/others
  find . -mindepth 1 -type d -empty -delete
}

# Leaves out manifests with random names, because Sprockets would use whichever it finds first.
list_assets() {
  for path; do
    [ ! -d "./$path" ] || find "./$path/" -type f ! -name '.sprockets-manifest-*' -print0
  done | sort -z
}

# The list .tserf-assets keeps the added files from being passed on again.
add_assets() {
  previous=$1
  shift
  {
    list_assets "$@"
    [ ! -f "$previous/.tserf-assets" ] || cat "$previous/.tserf-assets"
  } | sort -z >/tmp/unwanted
  (cd "$previous" && list_assets "$@") | comm -z -23 - /tmp/unwanted >.tserf-assets
  (cd "$previous" && xargs -0 -r cp --parents -p --reflink=auto -t "$release") <.tserf-assets
}

# A mount would be simpler than a link, but root would have to open a path that the build can replace.
make_writable() {
  [ "$(readlink "./$1")" != "$writable/$1" ] || return 0
  mkdir -p "./$1" 2>/dev/null || fail "cannot make $1 writable: it is not a directory"
  [ "$(cd -P "./$1" && pwd)" = "$(pwd -P)/$1" ] || fail "cannot make $1 writable: it is a link, or is behind one"
  mirror_parents "./$1"
  # It may hold a directory that was writable before.
  if [ -n "$(find "$writable/$1" -type f -print -quit 2>/dev/null)" ]; then
    aside=$writable/.tserf-replaced/$(date +%s)/$1
    mkdir -p "${aside%/*}"
    mv -T "$writable/$1" "$aside"
  fi
  rm -rf "${writable:?}/$1"
  mv -T "./$1" "$writable/$1"
  ln -s "$writable/$1" "./$1"
  echo "linked $1"
}

# Surrounds a moved directory with links to its former neighbors. Its code still finds ../node_modules that way.
mirror_parents() (
  parent=${1%/*}
  [ "$parent" = . ] || mirror_parents "$parent"
  [ ! -L "$writable/$parent" ] || rm "$writable/$parent"
  mkdir -p "$writable/$parent"
  for path in "$parent"/* "$parent"/.[!.]*; do
    if [ -e "$path" ] && [ ! -e "$writable/$path" ]; then ln -sfT "$release/${path#./}" "$writable/$path"; fi
  done
)

verify() {
  inventory=$1
  shift
  if [ ! -e "$inventory" ]; then
    printf '1\nits inventory is missing\n'
    return
  fi
  list_files >/tmp/actual
  comm -13 /tmp/actual "$inventory" >/tmp/lost
  # The mode of the release itself follows 'readable_by'.
  sed -i '/^d75[05]\t$/d' /tmp/lost
  {
    cut -f 2- /tmp/lost
    for path; do [ ! -L "./$path" ] || [ -d "./$path" ] || echo "$path/"; done
  } >/tmp/damaged
  sort -u -o /tmp/damaged /tmp/damaged
  wc -l </tmp/damaged
  head -n 3 /tmp/damaged | while IFS= read -r path; do
    if [ -e "./$path" ] || [ -L "./$path" ]; then echo "${path:-.} was changed"; else echo "$path is missing"; fi
  done
}

# The unit has a private /tmp.
case $action in
  unpack)
    clear_dirs "$release" "$writable"
    tar --extract --preserve-permissions --read-full-records --warning=no-timestamp --file=-
    ;;
  assets) add_assets "$@" ;;
  writable) for each; do make_writable "$each"; done ;;
  seal)
    sync -f .
    list_files
    ;;
  verify) verify "$@" ;;
  recheck)
    if touched=$(find . '(' -newer "$1" -o -cnewer "$1" ! -name . ')' -print -quit 2>/dev/null) && [ -z "$touched" ]; then echo 0; else verify "$1"; fi
    ;;
  written) written "$@" ;;
  empty) empty "$@" ;;
  *) fail "unknown action: $action" ;;
esac
