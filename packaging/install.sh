#!/bin/sh
set -eu

release=https://github.com/tserf/tserf/releases/latest/download

# The public key that signs SHA256SUMS, as PEM. docs/internals/releasing.md explains how the maintainers create it.
release_key=''

help() {
  cat <<EOF
Installs tserf on this Linux server, or upgrades it:

  sudo sh install.sh

Downloads the package for this machine (.deb, .rpm, or .tar.gz if neither dpkg
nor rpm is available), verifies its signature, and installs it. The agent then
runs as the tserf service under its own user, with its configuration in
/etc/tserf.

  --download FILE    Only download and verify a release file, such as
                     tserf-x64.tar.gz, into the current directory.

  TSERF_URL          The https:// or file:// URL of the release, such as a
                     mirror in your network.
  TSERF_RELEASE_KEY  A file with your own public key, for packages that you
                     have built and signed yourself.
EOF
}

fail() {
  echo "Error: $*" >&2
  exit 1
}

check_requirements() {
  for tool in curl openssl; do
    command -v $tool >/dev/null || fail "$tool is missing; install the package of that name"
  done
  echo "$url" | grep -Eq '^(https://|file:///|http://(localhost|127(\.[0-9]+){3}|\[::1\])(:[0-9]+)?(/|$))' ||
    fail 'TSERF_URL must start with https:// or file:///; plain HTTP is accepted only on loopback'
  if [ -n "${TSERF_RELEASE_KEY-}" ]; then
    release_key=$(cat "$TSERF_RELEASE_KEY") || fail 'cannot read the file in TSERF_RELEASE_KEY'
  fi
  [ -n "$release_key" ] ||
    fail 'this installer has no release key, so it cannot verify a package. Install a package that you have built with apt or dnf, or set TSERF_RELEASE_KEY'
}

# Usage: make_work_dir PARENT
make_work_dir() {
  work_dir=$(mktemp -d "$1/tserf.XXXXXX")
  trap 'rm -rf "$work_dir"' EXIT
}

download() {
  echo "Downloading $1"
  curl -fsSL --proto-redir =https "$url/$1" -o "$work_dir/$1" || fail "cannot download $1 (see TSERF_URL in --help)"
}

download_verified() {
  download SHA256SUMS
  download SHA256SUMS.sig
  echo "$release_key" >"$work_dir/key.pem"
  openssl dgst -sha256 -verify "$work_dir/key.pem" -signature "$work_dir/SHA256SUMS.sig" "$work_dir/SHA256SUMS" >/dev/null ||
    fail 'SHA256SUMS is not signed by the release key'
  download "$1"
  checksum=$(cd "$work_dir" && sha256sum "$1")
  grep -qxF "$checksum" "$work_dir/SHA256SUMS" || fail "$1 does not match the signed SHA256SUMS"
}

# Usage: check_upgrade DIR, which has the unpacked files of the new version
check_upgrade() {
  chmod 755 "$work_dir"
  "$1/upgrade.sh" check || fail 'nothing was installed'
}

# Unlike dpkg, rpm neither restores the old files nor fails if one of the package's scripts does.
install_rpm() {
  if [ -d /usr/lib/tserf ]; then
    rpm2archive - <"$1" | tar -xz -C "$work_dir"
    check_upgrade "$work_dir/usr/lib/tserf"
    rpm -U --replacepkgs --oldpackage "$1"
    /usr/lib/tserf/upgrade.sh wait
  else
    rpm -U --replacepkgs "$1"
  fi
}

install_archive() {
  tar -xzf "$1" -C "$work_dir"
  "$work_dir/tserf/tserf" version >/dev/null || fail 'the bundled Node.js does not run here; it needs glibc 2.28 or later, and libatomic'
  previous=
  if [ -d /usr/lib/tserf ]; then
    previous=installed
    check_upgrade "$work_dir/tserf"
  fi
  rm -rf /usr/lib/tserf
  mv "$work_dir/tserf" /usr/lib/
  systemd_dir=/usr/lib/tserf/node_modules/tserf/systemd
  ln -sf ../lib/tserf/tserf /usr/bin/tserf
  ln -sf $systemd_dir/tserf-control $systemd_dir/tserf-caddy /usr/sbin/
  [ ! -d /etc/systemd ] || cp -R $systemd_dir/*.service $systemd_dir/*.d $systemd_dir/*.socket $systemd_dir/*.target /etc/systemd/system/
  /usr/lib/tserf/setup.sh configure "$previous"
}

# The bundled Node.js needs this library, which minimal systems lack.
install_libatomic() {
  ! /sbin/ldconfig -p | grep -qF libatomic.so.1 || return 0
  case $format in
    deb) apt-get update -q </dev/null || true; apt-get install -qy libatomic1 </dev/null ;;
    rpm) dnf install -y libatomic </dev/null ;;
  esac
}

install_package() {
  case $(uname -sm) in
    'Linux x86_64') arch=x64 ;;
    'Linux aarch64') arch=arm64 ;;
    *) fail "there are packages for Linux on x86_64 and aarch64, not for $(uname -sm)" ;;
  esac
  [ "$(id -u)" = 0 ] || fail 'only root can install tserf: run this with sudo'
  if command -v dpkg >/dev/null; then format=deb; elif command -v rpm >/dev/null; then format=rpm; else format=tar.gz; fi

  # Avoid /tmp, which may be mounted with noexec.
  make_work_dir /usr/lib
  file=tserf-$arch.$format
  download_verified "$file"
  install_libatomic
  case $format in
    deb) dpkg -i "$work_dir/$file" ;;
    rpm) install_rpm "$work_dir/$file" ;;
    tar.gz) install_archive "$work_dir/$file" ;;
  esac
  echo 'tserf is installed. Run "tserf init" on the first server of a cluster: it prints the command for the others.'
}

download_only() {
  make_work_dir .
  download_verified "$1"
  mv "$work_dir/$1" .
  echo "Verified $1"
}

# Called on the last line, so that a truncated download does nothing.
main() {
  url=${TSERF_URL:-$release}
  case "$# ${1-}" in
    '0 ') check_requirements; install_package ;;
    '2 --download') check_requirements; download_only "$2" ;;
    '1 -h' | '1 --help') help ;;
    *) fail "unexpected arguments: $* (see --help)" ;;
  esac
}

main "$@"
