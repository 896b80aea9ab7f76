#!/bin/sh
# Stops the other processes of the systemd unit that it runs in, so that the app gets exactly one SIGTERM.
#
# Signaling only the first process would miss an app behind a shell. Signaling all would reach an app twice if its parent
# forwards signals, and would stop a server's workers behind its back. So the signal goes down the process tree, as far as
# the first process that handles it.
set -u
rm -f "$RUNTIME_DIRECTORY/.started"
read -r timeout_ms <"$RUNTIME_DIRECTORY/.stop-timeout" || timeout_ms=0

group=$(sed -n 's/^0:://p; s/^[0-9]*:name=systemd://p' /proc/self/cgroup | grep -m 1 '\.service$')
for root in /sys/fs/cgroup /sys/fs/cgroup/unified /sys/fs/cgroup/systemd; do
  [ ! -e "$root$group/cgroup.procs" ] || break
done

# Sets $pids, and fails if there are none. It starts no process, which would be listed too.
list_processes() {
  pids=
  while read -r pid; do [ "$pid" = $$ ] || pids="$pids $pid"; done <"$root$group/cgroup.procs"
  [ -n "$pids" ]
}

# Usage: read_status PID FIELD. Sets $value, which is empty if the process is gone or hidden.
read_status() {
  value=
  while read -r key value; do [ "$key" != "$2:" ] || break; done <"/proc/$1/status"
} 2>/dev/null

handles_sigterm() {
  read_status "$1" SigCgt
  case $value in *[4-7c-f]???) ;; *) return 1 ;; esac
}

# These forward signals only to their child, which may be a shell that does not.
is_launcher() {
  tr '\0' ' ' <"/proc/$1/cmdline" |
    grep -Eq '^([^ ]*node )?([^ ]*/)?((npm|npx|pnpm|yarn|tini|dumb-init)(-cli|-[0-9.]+)?(\.[cm]?js)?) '
} 2>/dev/null

# Prints the processes to signal in the tree of this one, parents first, so that a shell cannot go on to its next command.
targets() {
  children=
  for pid in $pids; do
    read_status "$pid" PPid
    [ "$value" != "$1" ] || children="$children $pid"
  done
  if [ -z "$children" ] || ! is_launcher "$1"; then
    if handles_sigterm "$1"; then
      echo "$1"
      return
    fi
    # A filter, as in "app | tee log", ends with its input.
    [ -p "/proc/$1/fd/0" ] || echo "$1"
  fi
  for child in $children; do targets "$child"; done
}

read_clock() {
  read -r uptime _ </proc/uptime
  now_ms=${uptime%.*}${uptime#*.}0
}

list_processes || exit 0
for top in $pids; do
  read_status "$top" PPid
  case "$pids " in *" $value "*) ;; *) targets "$top" ;; esac
done | xargs sh -c 'kill -TERM "$@"' sh 2>/dev/null

read_clock
deadline_ms=$((now_ms + timeout_ms))
while list_processes; do
  read_clock
  if [ "$now_ms" -ge "$deadline_ms" ]; then
    echo "Killing the process, because it is still running after its 'stop_timeout'."
    # shellcheck disable=SC2086 # The list is split into words on purpose.
    kill -KILL $pids 2>/dev/null
    exit 0
  fi
  sleep 0.05
done
