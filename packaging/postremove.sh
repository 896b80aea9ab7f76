#!/bin/sh
set -e

# Usage: set_aside APP_DIR VERSION
#
# Keeps what an app has written to a release's writable directories since the switch, as pruning does.
set_aside() {
  dir=$1/writable/$2 since=$1/control/switched.$2
  [ -e "$since" ] || since=$1/control/inventory.$2
  if [ -e "$since" ] && [ -n "$(find "$dir" -xdev -type f -cnewer "$since" -print -quit)" ]; then
    find "$dir" -xdev '(' -type d -empty -o ! -type d ! '(' -type f -cnewer "$since" ')' ')' -delete
    mv -T "$dir" "$1/writable/__set-aside-$2-$(date -u +%Y%m%dT%H%M%SZ)"
  else
    rm -rf --one-file-system "$dir"
  fi
}

# During an upgrade, dpkg runs this after it has unpacked the new files, while it can still restore the old ones. It does
# that if both the old package's "upgrade" and then the new one's "failed-upgrade" fail, so only the latter explains why.
case "$1" in
  upgrade) exec /usr/lib/tserf/upgrade.sh check 2>/dev/null ;;
  failed-upgrade) exec /usr/lib/tserf/upgrade.sh check ;;
  abort-upgrade) exit 0 ;;
esac
# Keep the system users, which may still own files, and each app's data. Its other directories contain secrets.
if [ "$1" = purge ]; then
  rm -rf /etc/tserf /etc/tserf-control /var/lib/tserf /var/lib/tserf-caddy
  if [ -d /var/lib/tserf-apps ]; then
    for path in /var/lib/tserf-apps/*/writable/*; do
      case ${path##*/} in __set-aside-* | '*') ;; *) set_aside "${path%/writable/*}" "${path##*/}" ;; esac
    done
    find /var/lib/tserf-apps -mindepth 2 -maxdepth 2 ! -name shared ! '(' -name writable ! -empty ')' -exec rm -rf --one-file-system {} +
    find /var/lib/tserf-apps -mindepth 2 -maxdepth 2 -name writable -printf 'tserf: kept the files that an app has written in %p\n'
    rmdir --ignore-fail-on-non-empty /var/lib/tserf-apps
  fi
fi
case "$1" in remove | 0) rm -rf /run/tserf /run/tserf-apps /run/tserf-results ;; esac
# Keep these files on dpkg's "remove", so that the services start again after a reinstall.
units=/etc/systemd/system
case "$1" in purge | 0) rm -f $units/*.wants/tserf.service $units/*.wants/tserf-app-run-*.service $units/tserf-app-run-*.service ;; esac
# Caddy could no longer start through tserf-caddy, and only a restart moves its admin endpoint back.
drop_in=$units/caddy.service.d/10-tserf.conf has_caddy=
case "$1" in remove | 0) if [ -f $drop_in ]; then rm $drop_in && has_caddy=yes; fi ;; esac
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
[ -z "$has_caddy" ] || systemctl try-restart caddy || true
