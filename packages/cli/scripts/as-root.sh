#!/bin/sh
# Usage: as-root.sh with-password|without-password COMMAND...
#
# Runs a command as root. The password is the first line of standard input. Exits with 77 if sudo needs one and has none.
exec 2>&1
mode=$1
shift
# With -k, sudo always consumes the password.
[ "$mode" != with-password ] || exec sudo -k -S -p '' "$@"
[ "$(id -u)" != 0 ] || exec "$@"
command -v sudo >/dev/null || { echo 'this user is not root, and sudo is not installed'; exit 1; }
sudo -k -n true 2>/dev/null || exit 77
exec sudo -n "$@"
