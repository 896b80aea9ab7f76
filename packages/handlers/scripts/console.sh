#!/bin/sh
# Runs the command of "tserf run" as the app's user, connected to the agent through the named pipes BASE.NAME.
#
# Usage: console.sh BASE pipes|terminal LINE
#
#   stdin, stdout, stderr   belong to the command
#   status                  this script writes "ready" once it has opened all pipes, and then the command's exit status
#   control                 the agent writes one line to start the command, and closes the pipe to end it
#   size                    the agent writes "ROWS COLUMNS" at the start, and whenever the terminal is resized
#
# The app's variables are already exported, so this script sets none, and doesn't depend on PATH.
set +e

if [ "$2" = terminal ] && ! command -p -v script >/dev/null; then
  echo 'a terminal needs the program "script" from util-linux: install it on the node, or use -no-tty'
  exit 1
fi

# Opening a pipe for both directions first keeps the second open from waiting for an agent that has died.
# shellcheck disable=SC2094
exec 9<>"$1.stdin" 3<"$1.stdin" 9<>"$1.stdout" 4>"$1.stdout" 9<>"$1.stderr" 5>"$1.stderr" \
  9<>"$1.status" 6>"$1.status" 9<>"$1.control" 7<"$1.control" 9<>"$1.size" 8<"$1.size" 9>&-
echo ready >&6
read -r _ <&7 || exit 1

if [ "$2" = terminal ]; then
  # shellcheck disable=SC2016 # The shell in the terminal expands these.
  set -- SHELL=/bin/sh "$(command -p -v script)" --quiet --return --command '
    resize() { read -r rows columns <&8 && command -p stty -F /dev/tty rows "$rows" cols "$columns"; }
    command -p stty echo iutf8
    (resize)
    (trap "" TTOU TSTP; while resize; do :; done) >/dev/null 2>&1 &
    exec 8<&-
    '"$3" /dev/null
else
  exec 8<&-
  set -- "$(command -p -v setsid)" /bin/sh -c "$3"
fi

# With cat in between, the command can open /dev/stdin even after the agent has closed the named pipe.
# The delay lets a command that is being stopped get its signal first, so that half an upload doesn't look complete.
{
  trap : TERM
  command -p cat <&3
  trap '' TERM
  command -p sleep 0.2
} | {
  # systemd ignores SIGPIPE, and the shell ignores SIGINT in the background.
  (command -p env --default-signal "$@" >&4 2>&5 3<&- 4>&- 5>&- 6>&- 7<&-)
  echo $? >&6
} &

# This also returns if the agent dies. systemd then stops every process of the unit.
read -r _ <&7
exit 0
