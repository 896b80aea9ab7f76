#!/bin/sh
set -e
# The user stays, as is usual: other files may belong to it.
[ "$1" != purge ] || rm -rf /etc/tserf /etc/tserf-control /var/lib/tserf
case "$1" in remove | 0) rm -rf /run/tserf ;; esac
# A removed package that is installed again starts again. Hence "remove" of dpkg leaves this link.
case "$1" in purge | 0) rm -f /etc/systemd/system/*.wants/tserf.service ;; esac
[ ! -d /run/systemd/system ] || systemctl daemon-reload
