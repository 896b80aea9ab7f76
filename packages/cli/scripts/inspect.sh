#!/bin/sh
# Usage: inspect.sh PACKAGE...
#
# Reports what src/setup/facts.ts needs to know, including which of these system packages are missing. It changes nothing, and
# cannot assume that tserf is installed.

# Prints "PROTOCOL ADDRESS:PORT PID" for each listening socket, with the address and port in hexadecimal. ss may not be installed.
listeners() {
  {
    for table in tcp tcp6 udp udp6; do [ ! -e /proc/net/$table ] || sed "s/^/${table%6} /" /proc/net/$table; done
    find /proc/[0-9]*/fd -lname 'socket:*' -printf '%l %h\n' 2>/dev/null || true
  } | awk '
    ($1 == "tcp" && $5 == "0A") || ($1 == "udp" && $5 == "07") { sockets["socket:[" $11 "]"] = $1 " " $3 }
    $1 in sockets { split($2, path, "/"); print sockets[$1], path[3]; delete sockets[$1] }'
}

# Prints the paths that the package and its scripts create. A system may be set up to leave out /usr/share/doc.
package_paths() {
  { dpkg-query -L tserf || rpm -ql tserf; } 2>/dev/null | grep '^/usr/' | grep -v '^/usr/share' || true
  printf '%s\n' /etc/tserf /etc/tserf-control/units /var/lib/tserf-apps
}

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
if gid=$(getent group docker | cut -d : -f 3 | grep .); then
  # A process keeps the groups that it was started with.
  pid=$(systemctl show --property=MainPID --value tserf)
  if id -G tserf 2>/dev/null | grep -qw "$gid" && { [ "$pid" = 0 ] || grep -s ^Groups: "/proc/$pid/status" | grep -qw "$gid"; }; then
    say docker-group joined
  else
    say docker-group present
  fi
  [ ! -e /etc/tserf-control/setup-docker-group ] || say docker-group-added "$(cat /etc/tserf-control/setup-docker-group)"
  if id -G tserf 2>/dev/null | grep -qw "$gid" && command -v docker; then
    # A deploy sets this label to an image with its digest. The containers of "tserf docker" have it without one.
    if running=$(timeout 30 docker --host=unix:///var/run/docker.sock ps --filter=label=tserf.image \
      --format='{{.Names}} {{.Label "tserf.image"}}' 2>/dev/null 9<&-); then
      echo "$running" | grep @ | while read -r name _; do say container "$name"; done
    else
      say containers-unknown yes
    fi
  fi
fi
if [ -x /usr/lib/tserf/tserf ]; then
  say package "$(cat /etc/tserf-control/setup-package)"
  say version "$(/usr/lib/tserf/tserf version 9<&- | head -n 1)"
  package_paths | while read -r path; do [ -e "$path" ] || [ -L "$path" ] || say deleted "$path"; done | head -n 100
fi
for unit in tserf tserf-control.socket caddy; do
  say unit "$unit" "$(systemctl is-active "$unit")" "$(systemctl is-enabled "$unit" 2>/dev/null)"
done
listeners | head -n 1000 | while read -r protocol address pid; do
  program=$(cat "/proc/$pid/comm") || continue
  say listener "$protocol" "$address" "$(grep -oE '[^/ ]+\.service' "/proc/$pid/cgroup" | tail -n 1)" "$program"
done
[ ! -x /usr/bin/caddy ] || say caddy-version "$(/usr/bin/caddy version 9<&-)"
grep -sE '^[[:space:]]*(https?_port|default_bind)[[:space:]]' /etc/caddy/Caddyfile | while read -r name value _; do
  say "caddy-$name" "$value"
done
if [ -s /var/lib/tserf-caddy/sites.caddy ]; then
  say caddy-sites yes
  drop_in=/etc/systemd/system/caddy.service.d/10-tserf.conf
  [ -e $drop_in ] || say caddy-drop-in-deleted yes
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
  ! agent grep -q '^[^#]*@tserf/handlers/caddy' "./$name" || say caddy-file "$name"
  ! agent grep -Eq "^([^#]*[^#_[:alnum:]])?image[\"']? *:" "./$name" || say image-file "$name"
done
for key in $(agent grep -Eo '[A-Za-z0-9+/=]{24,}' /var/lib/tserf/keyring); do
  say key "$(echo "$key" | sha256sum)"
done
if [ ! -e /var/lib/tserf/keyring ] && agent grep -qx 'keyring_file: "/var/lib/tserf/keyring"' agent.yaml; then say lost yes; fi
say operators "$(agent base64 -w 0 operators)"
say revoked "$(agent base64 -w 0 revoked_keys)"
members=$(agent tserf members -status=alive -format=json -rpc-addr=/run/tserf/rpc.sock | base64 -w 0)
say members "$members"
[ -z "$members" ] || say status "$(agent tserf status -format=json -rpc-addr=/run/tserf/rpc.sock | base64 -w 0)"
# Another program may have taken the ports of an agent that doesn't respond.
[ -n "$members" ] || say settings "$(agent tserf config show -format=json /etc/tserf)"
self_managed=/etc/systemd/system/tserf.service.d/self-managed.conf
if [ -e self-managed.yaml ] && [ -e $self_managed ] && [ -L /opt/tserf/current ] && [ -e /etc/tserf-control/units ]; then
  say self-managed yes
elif [ -e self-managed.yaml ] || [ -e $self_managed ]; then
  say self-managed partly
fi
[ -e /etc/tserf-control/setup-files ] || exit 0
while read -r name; do
  say file "$name" "$(agent sha256sum "$name" </dev/null | cut -c 1-64)$(! agent test -x "$name" </dev/null || echo +x)"
done </etc/tserf-control/setup-files
