#!/bin/sh
# On removal ("remove" for dpkg, 0 for rpm), but not on upgrade, the node leaves its cluster. Apps are also stopped,
# because their units are about to be removed.
case "$1" in remove | 0) [ ! -d /run/systemd/system ] || systemctl stop tserf tserf-control.socket 'tserf-app-*' ;; esac
