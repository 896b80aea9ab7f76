#!/bin/sh
set -eu

release=https://github.com/tserf/tserf/releases/latest/download

help() {
  cat <<EOF
Installs tserf on this Linux server, or upgrades it:

  curl -fsSL $release/install.sh | sudo sh

It downloads the package for this machine (.deb, .rpm, or .tar.gz where there is
neither dpkg nor rpm), compares its SHA-256 with SHA256SUMS, and installs it.
The agent then runs as the service tserf. It has its own user, and its
configuration is in /etc/tserf.

TSERF_URL names another place for the packages, such as a copy of a release in
your network.
EOF
}

fail() {
  echo "tserf is not installed: $*" >&2
  exit 1
}

download() {
  echo "Downloading $url/$1"
  if command -v curl >/dev/null; then curl -fsSL "$url/$1" -o "$1"; else wget -q "$url/$1" -O "$1"; fi ||
    fail "cannot download $url/$1"
}

# Called in the last line, so that half a script does nothing.
main() {
  case "${1-}" in -h | --help) help && exit ;; esac
  case $(uname -sm) in
    'Linux x86_64') arch=x64 ;;
    'Linux aarch64') arch=arm64 ;;
    *) fail "there are packages for Linux on x86_64 and aarch64, not for $(uname -sm)" ;;
  esac
  [ "$(id -u)" = 0 ] || fail 'only root can install it: curl … | sudo sh'
  if command -v dpkg >/dev/null; then format=deb; elif command -v rpm >/dev/null; then format=rpm; else format=tar.gz; fi

  url=${TSERF_URL:-$release}
  file=tserf-$arch.$format
  # Not in /tmp, where programs may be forbidden.
  folder=$(mktemp -d /usr/lib/tserf.XXXXXX)
  trap 'rm -rf "$folder"' EXIT
  cd "$folder"
  download SHA256SUMS
  download "$file"
  grep " $file\$" SHA256SUMS >expected || fail "SHA256SUMS does not name $file"
  sha256sum -c expected >/dev/null || fail "$file is damaged: its SHA-256 differs from the one in SHA256SUMS"

  case $format in
    deb) dpkg -i "$file" ;;
    rpm) rpm -U --replacepkgs "$file" ;;
    tar.gz)
      tar -xzf "$file"
      tserf/tserf version >/dev/null || fail 'its Node.js does not run here, it needs glibc 2.28 or later'
      rm -rf /usr/lib/tserf
      mv tserf /usr/lib/
      ln -sf ../lib/tserf/tserf /usr/bin/tserf
      [ ! -d /etc/systemd ] || cp /usr/lib/tserf/node_modules/tserf/systemd/tserf.service /etc/systemd/system/
      /usr/lib/tserf/setup.sh configure
      ;;
  esac
  echo 'tserf is installed. Run "tserf init" on the first server of a cluster: it prints the command for the others.'
}

main "$@"
