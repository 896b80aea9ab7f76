#!/bin/sh
# The steps of an upgrade or a downgrade, for the package's scripts and the installers. See docs/guides/upgrading.md.
#
#   upgrade.sh check   checks the configuration and the state with the tserf in this directory, which need not be installed yet
#   upgrade.sh wait    waits until the agent responds
set -eu

here=$(dirname "$(readlink -f "$0")")
cd /

# The check loads plugins, so it gets neither root's privileges nor its environment or terminal. Callers capture its output.
as_agent() {
  setsid --wait runuser -u tserf -- env -i PATH=/usr/local/bin:/usr/bin:/bin HOME=/var/lib/tserf timeout 120 "$@" </dev/null 2>&1
}

# After "tserf deploy tserf", the service no longer starts the package's executable.
next_agent() {
  deployed=/opt/tserf/current/tserf
  if systemctl show --property=ExecStart tserf | grep -qF "path=$deployed " &&
    [ "$(as_agent readlink -f $deployed)" != /usr/lib/tserf/tserf ]; then
    echo $deployed
  else
    echo "$here/tserf"
  fi
}

check() {
  agent=$(next_agent)
  if output=$(as_agent "$agent" config check /etc/tserf); then
    printf '%s\n' "$output" | grep '^note: the state in ' >&2 || true
    return
  fi
  printf 'Error: tserf %s rejects the configuration or the stored state, so the agent was not restarted:\n%s\n' \
    "$(as_agent "$agent" version | head -n 1)" "$output" >&2
  exit 1
}

wait_for_agent() {
  deadline=$(($(date +%s) + 120))
  until output=$(as_agent "$here/tserf" members -rpc-addr=/run/tserf/rpc.sock); do
    # The agent of a retired node refuses to start with this status.
    if [ "$(systemctl show --property=ExecMainStatus --value tserf)" = 78 ]; then return; fi
    if ! systemctl is-active --quiet tserf || [ "$(date +%s)" -gt $deadline ]; then
      echo 'Error: the agent has not come up. The end of "journalctl -u tserf":' >&2
      # A stack trace would push out the message above it.
      journalctl --unit=tserf --lines=100 --output=cat | grep -Ev '^( +at |$)' | tail -n 15 >&2
      exit 1
    fi
    sleep 0.2
  done
}

# Nothing is going to start an agent that is neither enabled nor running.
[ -d /run/systemd/system ] || exit 0
systemctl is-enabled --quiet tserf 2>/dev/null || systemctl is-active --quiet tserf || exit 0
case ${1-} in
  check) check ;;
  wait) wait_for_agent ;;
  *) echo 'Usage: upgrade.sh check|wait' >&2 && exit 2 ;;
esac
