#!/bin/sh
# Usage: check-package.sh deb|rpm HASH
#
# Has the tserf package on standard input check this server's configuration and state, without installing it.

lock
format=$1 hash=$2
# /var/tmp may be mounted with noexec.
dir=$(mktemp -d /usr/lib/tserf.XXXXXX)
trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP PIPE TERM
chmod 755 "$dir"

cat >"$dir/package"
echo "$hash  $dir/package" | sha256sum --check --quiet
if [ "$format" = deb ]; then
  dpkg-deb --extract "$dir/package" "$dir"
else
  rpm2archive - <"$dir/package" | tar -xz -C "$dir"
fi

if ! has_libatomic && ldd "$dir/usr/lib/tserf/node" | grep -qF libatomic; then
  if [ "$format" = deb ]; then command='apt-get install libatomic1'; else command='dnf install libatomic'; fi
  say error "the new package cannot run without a library that this server lacks (run \"$command\" there)"
  exit 1
fi
if output=$("$dir/usr/lib/tserf/upgrade.sh" check 2>&1 9<&-); then key=progress; else key=error; fi
[ -z "$output" ] || printf '%s\n' "${output#Error: }" | tr -d '\r' | while IFS= read -r line; do say $key "$line"; done
[ $key != error ]
