#!/bin/sh
# rpm's pre-install script, which gets the number of versions that will be installed. Only this script can refuse an upgrade,
# because rpm cannot restore the old files later. It gets none of the new ones, so it unpacks the package that rpm has open.
set -eu
[ "$1" -gt 1 ] || exit 0

# An .rpm starts with four magic bytes, and has its name and version at offset 10.
is_own_package() {
  [ -f "$1" ] && [ "$(od -An -tx1 -N4 "$1" | tr -d ' ')" = edabeedb ] &&
    tail -c +11 "$1" | head -c 7 | grep -aq '^tserf-[0-9]'
}

for package in /proc/"$PPID"/fd/*; do
  is_own_package "$package" 2>/dev/null || continue
  # Avoid /tmp, which may be mounted with noexec.
  unpacked=$(mktemp -d /usr/lib/tserf.XXXXXX)
  trap 'rm -rf "$unpacked"' EXIT
  chmod 755 "$unpacked"
  rpm2archive - <"$package" | tar -xz -C "$unpacked"
  "$unpacked/usr/lib/tserf/upgrade.sh" check
  exit
done
echo 'Warning: this package cannot be checked before it is installed, because it was not given as a file.' >&2
