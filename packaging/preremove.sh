#!/bin/sh
# On removal ("remove" for dpkg, 0 for rpm), but not on upgrade, the node leaves its cluster. Apps are also stopped,
# because their units are about to be removed.
case "$1" in remove | 0) ;; *) exit 0 ;; esac
[ -d /run/systemd/system ] || exit 0

stop_units() { systemctl stop tserf tserf-control.socket tserf-apps.target 'tserf-app-*'; }
# The first attempt fails if a job or a build ends just after the pattern has matched its unit.
stop_units 2>/dev/null || stop_units
