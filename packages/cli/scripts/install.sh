#!/bin/sh
# Usage: install.sh deb|rpm HASH SECONDS PACKAGE...
#
# Installs the tserf package on standard input, unless HASH is empty, and then the system packages. Each step waits for
# up to SECONDS while the package manager is busy.

lock
format=$1 hash=$2 limit_seconds=$3
shift 3
dir=$(mktemp -d /var/tmp/tserf-setup.XXXXXX)
trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP PIPE TERM
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l

# What apt, dpkg, debconf, dnf and rpm say about a lock that another process holds.
busy='Could not get lock|locked by|(create|obtain rpm) transaction lock'

# Runs a command, and repeats it while it fails on a lock. apt's own option for that covers only two of its four locks.
# With its output in a file, the package manager survives the loss of the connection.
logged() {
  deadline=$(($(date +%s) + limit_seconds)) announced=
  until "$@" </dev/null >"$dir/log" 2>&1 9<&-; do
    reason=$(grep -aE -m 1 "$busy" "$dir/log") || { tail -n 20 "$dir/log"; return 1; }
    reason=${reason#E: }
    if [ "$(date +%s)" -ge $deadline ]; then
      say error "the package manager is still busy after $limit_seconds s: $reason (let that finish, or raise -timeout)"
      exit 1
    fi
    [ "$reason" = "$announced" ] || say progress "waiting for the package manager: $reason"
    announced=$reason
    sleep 2
  done
}

apt_install() {
  [ -z "$(ls /var/lib/dpkg/updates)" ] || logged dpkg --force-confold --configure -a || true
  logged apt-get install -qy --no-remove -o DPkg::Lock::Timeout=0 -o DPkg::Options::=--force-confold "$@"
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
    logged dnf install -y --setopt=exit_on_lock=True "$@"
  fi
fi
