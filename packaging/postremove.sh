#!/bin/sh
set -e
# Keep the system users, which may still own files, and the app data in /var/lib/tserf-apps.
if [ "$1" = purge ]; then
  rm -rf /etc/tserf /etc/tserf-control /var/lib/tserf
  [ ! -d /var/lib/tserf-apps ] || rmdir --ignore-fail-on-non-empty /var/lib/tserf-apps
fi
case "$1" in remove | 0) rm -rf /run/tserf ;; esac
# Keep these links on dpkg's "remove", so that the services start again after a reinstall.
case "$1" in purge | 0) rm -f /etc/systemd/system/*.wants/tserf.service /etc/systemd/system/*.wants/tserf-app-run@*.service ;; esac
[ ! -d /run/systemd/system ] || systemctl daemon-reload
