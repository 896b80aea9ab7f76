#!/bin/sh
# Post-install script. dpkg passes "configure" and the previous version, if any. rpm passes the number of installed
# versions.
set -e

# dpkg has refused an upgrade and restored the old files, whose agent is still running.
[ "$1" != abort-upgrade ] || exit 0

getent passwd tserf >/dev/null ||
  useradd --system --user-group --home-dir /var/lib/tserf --no-create-home --shell /usr/sbin/nologin tserf
install -d -m 750 -g tserf /etc/tserf
# This is not a conffile, because apt would prompt whenever both the user and the package have changed it.
if [ -z "$(ls -A /etc/tserf)" ]; then
  # Without a key, any local user could join the agent on 127.0.0.1.
  key=$(head -c 32 /dev/urandom | base64)
  # The agent may own this directory. Unlike a redirection, install does not follow symlinks.
  echo "encrypt_key: \"$key\"" | cat /usr/lib/tserf/agent.yaml - | install -T -m 640 -g tserf /dev/stdin /etc/tserf/agent.yaml
fi
# Kept outside /etc/tserf, which may be writable by the agent.
install -d -m 755 /etc/tserf-control /var/lib/tserf-apps
[ -e /etc/tserf-control/units ] || install -m 644 /usr/lib/tserf/units /etc/tserf-control/
# "tserf setup" records which package it has installed, and this may be another one.
rm -f /etc/tserf-control/setup-package

command -v systemctl >/dev/null || exit 0
case "$1 ${2-}" in 'configure ' | '1 ') is_first=yes ;; *) is_first= ;; esac
# An administrator may have masked the service.
[ -z "$is_first" ] || systemctl enable tserf || true
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
if [ -s /etc/systemd/system/caddy.service.d/10-tserf.conf ]; then
  if ! output=$(echo caddy add | /usr/sbin/tserf-control); then
    echo "Warning: Caddy's drop-in was not updated: $output" | head -n 1 >&2
    echo 'Correct this, and install this package again.' >&2
  fi
fi
if [ -z "$is_first" ] && ! /usr/lib/tserf/upgrade.sh check; then
  echo 'The new files are in place, so the agent will fail at its next start. Correct this and install this package again, or install the previous one.' >&2
  exit 1
fi
if systemctl is-enabled --quiet tserf; then systemctl restart tserf; else systemctl try-restart tserf; fi
# A new server may need its configuration before the agent can start, for example if its port is taken.
if ! /usr/lib/tserf/upgrade.sh wait && [ -z "$is_first" ]; then
  echo 'The new files are in place. To go back, install the previous package.' >&2
  exit 1
fi
