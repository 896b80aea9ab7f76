#!/bin/sh
# Usage: bind.sh ADDRESS
#
# Sends a member's "bind" setting and the one in the argument, both as its agent resolves them.

report() {
  settings=$(timeout 30 runuser -u tserf -- tserf config show -format=json "$2")
  say "$1" "$(printf %s "$settings" | tr -d '\n')"
}
report current /etc/tserf
report wanted "-bind=$1"
