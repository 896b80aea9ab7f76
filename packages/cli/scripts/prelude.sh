#!/bin/sh
# "tserf setup" puts this in front of each script that it runs as root on a server. The prefix of the messages and the paths in
# /etc/tserf-control must match src/setup-server/protocol.ts.
set -eu
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
umask 022
cd /

# Usage: say KEY VALUE... A value may come from the agent, and must not start another message.
say() { printf 'tserf-setup: %s\n' "$(printf %s "$*" | tr '\n' ' ')"; }

# Holds the lock on descriptor 9. A step goes on after its command was interrupted, so the next command may have to wait for it.
lock() {
  (umask 077 && : >>/run/tserf-setup.lock)
  exec 9</run/tserf-setup.lock
  flock -n 9 || { say progress waiting for another setup to finish; flock 9; }
}

# The Node.js in the tserf package needs this library, which minimal systems lack.
has_libatomic() { ldconfig -p | grep -qF libatomic.so.1; }

# A login script may have left its last line unfinished.
echo
say root yes
