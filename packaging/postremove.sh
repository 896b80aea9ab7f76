#!/bin/sh
set -e
# The users stay, as is usual: other files may belong to them. So does the data of apps, in /var/lib/tserf-apps.
if [ "$1" = purge ]; then
  rm -rf /etc/tserf /etc/tserf-control /var/lib/tserf
  [ ! -d /var/lib/tserf-apps ] || rmdir --ignore-fail-on-non-empty /var/lib/tserf-apps
fi
case "$1" in remove | 0) rm -rf /run/tserf ;; esac
# A removed package that is installed again starts again. Hence "remove" of dpkg leaves this link.
case "$1" in purge | 0) rm -f /etc/systemd/system/*.wants/tserf.service /etc/systemd/system/*.wants/tserf-app-run@*.service ;; esac
[ ! -d /run/systemd/system ] || systemctl daemon-reload
