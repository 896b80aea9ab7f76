#!/bin/sh
# Usage: install.sh deb|rpm HASH PACKAGE...
#
# Installs the tserf package on standard input, unless HASH is empty, and then the system packages.

lock
format=$1 hash=$2
shift 2
dir=$(mktemp -d /var/tmp/tserf-setup.XXXXXX)
trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP PIPE TERM
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l

# With its output in a file, the package manager survives the loss of the connection.
logged() { "$@" </dev/null >"$dir/log" 2>&1 9<&- || { tail -n 20 "$dir/log"; return 1; }; }

apt_install() {
  [ -z "$(ls /var/lib/dpkg/updates)" ] || logged dpkg --force-confold --configure -a || true
  logged apt-get install -qy --no-remove -o DPkg::Lock::Timeout=600 -o DPkg::Options::=--force-confold "$@"
}

# Unlike dpkg, rpm cannot restore the old files if the new version rejects the configuration.
check_rpm() {
  # /var/tmp may be mounted with noexec.
  unpacked=$(mktemp -d /usr/lib/tserf.XXXXXX)
  trap 'rm -rf "$dir" "$unpacked"' EXIT
  chmod 755 "$unpacked"
  rpm2archive - <"$1" | tar -xz -C "$unpacked"
  logged "$unpacked/usr/lib/tserf/upgrade.sh" check
}

if [ -n "$hash" ]; then
  file=$dir/tserf.$format
  say progress copying the package
  cat >"$file"
  echo "$hash  $file" | sha256sum --check --quiet
  say progress installing tserf
  if [ "$format" = deb ]; then
    apt_install --reinstall --allow-downgrades --no-install-recommends "$file"
  else
    [ ! -d /usr/lib/tserf ] || check_rpm "$file"
    logged rpm -U --force "$file"
  fi
  # Installing a package in another way deletes this file.
  echo "$hash" >/etc/tserf-control/setup-package
fi
if [ $# -gt 0 ]; then
  say progress installing "$@"
  if [ "$format" = deb ]; then
    logged apt-get update -q || say progress apt-get update failed, so the package lists may be old
    apt_install "$@"
  else
    logged dnf install -y "$@"
  fi
fi
