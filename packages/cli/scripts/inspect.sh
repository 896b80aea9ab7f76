#!/bin/sh
# Usage: inspect.sh PACKAGE...
#
# Reports what src/setup/facts.ts needs to know, including which of these system packages are missing. It changes nothing, and
# cannot assume that tserf is installed.

[ ! -e /run/tserf-setup.lock ] || lock
say system "$(uname -sm)"
say hostname "$(uname -n)"
[ -d /run/systemd/system ] || exit 0
say systemd "$(systemctl --version | head -n 1)"
say libc "$(getconf GNU_LIBC_VERSION)"
say machine "$(cat /proc/sys/kernel/random/boot_id) $(readlink /proc/self/ns/net)"
if command -v apt-get && command -v dpkg; then
  say format deb
  for name; do dpkg-query -s "$name" | grep -q '^Status: .* ok installed' || say missing "$name"; done
elif command -v dnf; then
  say format rpm
  for name; do rpm -q --whatprovides "$name" || say missing "$name"; done
else
  for name; do say missing "$name"; done
fi
login=${SUDO_USER:-root}
[ "$login" = root ] || id -nG "$login" | grep -Eq '(^| )tserf( |$)' || say outsider "$login"
if [ -x /usr/lib/tserf/tserf ]; then
  say package "$(cat /etc/tserf-control/setup-package)"
  say version "$(/usr/lib/tserf/tserf version 9<&- | head -n 1)"
fi
[ -e /etc/tserf-control/setup-unfinished ] || ! systemctl is-active tserf || say running yes
[ -d /etc/tserf ] || exit 0

# The agent may have planted links in its directories, and could pass off an error as a message.
agent() { timeout 30 runuser -u tserf -- "$@" 2>/dev/null 9<&-; }
cd /etc/tserf || exit
say cluster "$(agent sed -n 's/^trust_domain: *//p' agent.yaml)"
for name in *.yaml *.yml *.json; do
  if [ ! -e "$name" ] || [ "$name" = config-push.yaml ]; then continue; fi
  agent grep -v '^encrypt_key: ' "./$name" | cmp -s - /usr/lib/tserf/agent.yaml || say unknown yes
done
for key in $(agent grep -Eo '[A-Za-z0-9+/=]{24,}' /var/lib/tserf/keyring); do
  say key "$(echo "$key" | sha256sum)"
done
if [ ! -e /var/lib/tserf/keyring ] && agent grep -qx 'keyring_file: "/var/lib/tserf/keyring"' agent.yaml; then say lost yes; fi
say operators "$(agent base64 -w 0 operators)"
say revoked "$(agent base64 -w 0 revoked_keys)"
say members "$(agent tserf members -status=alive -format=json -rpc-addr=/run/tserf/rpc.sock | base64 -w 0)"
[ ! -e self-managed.yaml ] || [ ! -e /etc/systemd/system/tserf.service.d/self-managed.conf ] || say self-managed yes
[ -e /etc/tserf-control/setup-files ] || exit 0
while read -r name; do
  say file "$name" "$(agent sha256sum "$name" </dev/null | cut -c 1-64)$(! agent test -x "$name" </dev/null || echo +x)"
done </etc/tserf-control/setup-files
