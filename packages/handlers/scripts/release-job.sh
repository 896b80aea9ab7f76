#!/bin/sh
# Usage: release-job.sh RELEASES_DIR VERSION ACTION [ARGUMENT...]
#
# Works on one release of an app with `run`, as the app's user. LINK_PROGRAM is a program that links the shared
# directories into the current directory, and prints nothing if they are all linked already.
#
#   copy STAGING_DIR LINK_PROGRAM   installs what stage-release.sh has prepared, and moves an existing release aside
#   seal                            takes the inventory, and syncs the release to disk
#   restore                         puts back what `copy` moved aside
#   link LINK_PROGRAM
#   touch TOUCH_PROGRAM             runs a program that sets the modification times in the current directory
#   verify                          prints the number of damaged files, and describes the first three
#   delete
set -eu
export LC_ALL=C

# These names cannot collide, because versions never start with a dot.
release=$1/$2 aside=$1/.replaced-$2 inventory=$1/.inventory-$2 draft=$1/.draft
action=$3
shift 3

# Lists the current directory's types, modes and link targets, followed by each file's hash. Skips Python's bytecode
# cache, which can change at any time.
list_files() {
  find . -name __pycache__ -prune -o -printf '%y%m%l\t%P\n'
  find . -name __pycache__ -prune -o -type f -printf '%P\0' | xargs -0 -r sha256sum -- | sed 's/  /\t/'
}

# Makes directories writable before deleting them, because tools such as Go make theirs read-only.
delete() {
  for path; do
    if [ -d "$path" ] && [ ! -L "$path" ]; then chmod -R u+rwX "$path" || true; fi
    rm -rf "$path"
  done
}

# Usage: copy STAGING_DIR
copy() {
  delete "$aside" "$draft"
  trap 'delete "$draft"' EXIT
  cp -RP --preserve=mode,timestamps --reflink=auto "$1" "$draft"
  cd "$draft/files"
  for list in ../modes/*; do
    mode=${list##*/}
    [ ! -e "$list" ] || xargs -0 chmod "$mode" <"$list"
  done
  [ ! -e "$release" ] || mv -T "$release" "$aside"
  mv -T "$draft/files" "$release"
}

seal() {
  cd "$release"
  list_files | sort >"$inventory.new"
  sync -f .
  mv "$inventory.new" "$inventory"
  sync ..
}

verify() {
  if [ ! -e "$inventory" ]; then
    printf '1\nits inventory is missing\n'
    return
  fi
  cd "$release"
  # The job has a private /tmp.
  list_files 2>/dev/null | sort | comm -13 - "$inventory" | cut -f 2- | sort -u >/tmp/damaged
  wc -l </tmp/damaged
  head -n 3 /tmp/damaged | while IFS= read -r path; do
    if [ -e "./$path" ] || [ -L "./$path" ]; then echo "${path:-.} was changed"; else echo "$path is missing"; fi
  done
}

case $action in
  copy)
    copy "$1"
    cd "$release"
    sh -c "$2"
    ;;
  seal)
    seal
    delete "$aside"
    ;;
  restore)
    if [ -e "$aside" ]; then
      delete "$release"
      mv -T "$aside" "$release"
    fi
    ;;
  link)
    cd "$release"
    linked=$(sh -c "$1")
    [ -z "$linked" ] || seal
    ;;
  touch)
    cd "$release"
    sh -c "$1"
    ;;
  verify) verify ;;
  delete) delete "$draft" "$aside" "$release" "$inventory" ;;
  *)
    echo "unknown action: $action" >&2
    exit 2
    ;;
esac
