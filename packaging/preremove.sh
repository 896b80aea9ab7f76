#!/bin/sh
# "remove" (dpkg) and 0 (rpm), not at an upgrade: the node leaves its cluster. Apps stop too, because their units are removed.
case "$1" in remove | 0) [ ! -d /run/systemd/system ] || systemctl stop tserf tserf-control.socket 'tserf-app-*' ;; esac
