#!/bin/sh
# Usage: install.sh deb|rpm HASH SECONDS PACKAGE...
#
# Installs the tserf package on standard input, unless HASH is empty, and then the system packages. Each step waits for
# up to SECONDS while the package manager is busy. Says "installed" once the package's files are in place, even if
# its agent doesn't start.

lock
format=$1 hash=$2 limit_seconds=$3
shift 3
dir=$(mktemp -d /var/tmp/tserf-setup.XXXXXX)
trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP PIPE TERM
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l

# What apt, dpkg, debconf, dnf and rpm say about a lock that another process holds.
busy='Could not get lock|locked by|(create|obtain rpm) transaction lock'

# Prints what the package's upgrade.sh has written to the log, without the package manager's lines around it. Fails if there is nothing.
upgrade_error() {
  sed -En '/^Error: (the agent|tserf) /,$ { /^(The new files|dpkg: |error: %pre)/q; s/^Error: //; p; }' "$dir/log" | grep -a .
}

# Usage: fail WHAT. Exits with the reason why the last logged command has failed.
fail() {
  { upgrade_error || { echo "$1 failed:"; tail -n 15 "$dir/log"; }; } | tr -d '\r' | while IFS= read -r line; do say error "$line"; done
  exit 1
}

# Runs a command, and repeats it while it fails on a lock. apt's own option for that covers only two of its four locks.
# With its output in a file, the package manager survives the loss of the connection.
logged() {
  deadline=$(($(date +%s) + limit_seconds)) announced=
  until "$@" </dev/null >"$dir/log" 2>&1 9<&-; do
    # The agent's error may mention a lock too.
    ! upgrade_error >/dev/null || return 1
    reason=$(grep -aE -m 1 "$busy" "$dir/log") || return 1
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
  logged apt-get install -qy --no-remove -o DPkg::Use-Pty=0 -o DPkg::Lock::Timeout=0 -o DPkg::Options::=--force-confold "$@"
}

install_deb() {
  # A failed upgrade leaves the package half-configured, and apt then cannot install the same version ("No file name for tserf").
  if dpkg-query -s tserf 2>/dev/null | grep -q '^Status: .* half-configured'; then
    logged dpkg --install "$1"
  else
    apt_install --reinstall --allow-downgrades --no-install-recommends "$1"
  fi
}

install_system_packages() {
  say progress installing "$@"
  if [ "$format" = deb ]; then
    logged apt-get update -q || say progress apt-get update failed, so the package lists may be old
    apt_install "$@" || fail "installing $*"
  else
    logged dnf install -y --setopt=exit_on_lock=True "$@" || fail "installing $*"
  fi
}

if [ -n "$hash" ]; then
  file=$dir/tserf.$format
  say progress copying the package
  cat >"$file"
  echo "$hash  $file" | sha256sum --check --quiet
  if ! has_libatomic; then
    if [ "$format" = deb ]; then install_system_packages libatomic1; else install_system_packages libatomic; fi
  fi
  say progress installing tserf
  if [ "$format" = deb ]; then
    if ! install_deb "$file"; then
      ! grep -aq '^The new files are in place' "$dir/log" || say installed yes
      fail 'installing tserf'
    fi
    say installed yes
  elif [ -d /usr/lib/tserf ]; then
    # Whether rpm fails if the package's last script does depends on its version.
    logged rpm -U --force "$file" || grep -aq '^The new files are in place' "$dir/log" || fail 'installing tserf'
    say installed yes
    ! upgrade_error >/dev/null || fail 'installing tserf'
  else
    logged rpm -U --force "$file" || fail 'installing tserf'
  fi
  # Installing a package in another way deletes this file.
  echo "$hash" >/etc/tserf-control/setup-package
fi
[ $# = 0 ] || install_system_packages "$@"
