// The shell scripts that `Remote` runs as root. The first two cannot assume that tserf is installed.
import { records, selfManagedDropIn, selfManagedFile } from '../setup-server/protocol.js';

const lockFile = '/run/tserf-setup.lock';

/** A step goes on after its command was interrupted, so the next command may have to wait for it. */
const lock = `(umask 077 && : >>${lockFile})
exec 9<${lockFile}
flock -n 9 || { say progress waiting for another setup to finish; flock 9; }
`;

/** Reports the `Facts`, and changes nothing. The arguments are the system packages to look for. */
export const inspectScript = `if [ -e ${lockFile} ]; then ${lock} fi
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
login=$(printenv SUDO_USER || echo root)
[ "$login" = root ] || id -nG "$login" | grep -Eq '(^| )tserf( |$)' || say outsider "$login"
if [ -x /usr/lib/tserf/tserf ]; then
  say package "$(cat ${records.package})"
  say version "$(/usr/lib/tserf/tserf version 9<&- | head -n 1)"
fi
[ -e ${records.unfinished} ] || ! systemctl is-active tserf || say running yes
[ -d /etc/tserf ] || exit 0

# The agent may have planted links in its directories, and could pass off an error as a message.
agent() { timeout 30 runuser -u tserf -- "$@" 2>/dev/null 9<&-; }
cd /etc/tserf
say cluster "$(agent sed -n 's/^trust_domain: *//p' agent.yaml)"
for name in *.yaml *.yml *.json; do
  [ -e "$name" ] && [ "$name" != config-push.yaml ] || continue
  agent grep -v '^encrypt_key: ' "./$name" | cmp -s - /usr/lib/tserf/agent.yaml || say configured yes
done
for key in $(agent grep -Eo '[A-Za-z0-9+/=]{24,}' /var/lib/tserf/keyring); do
  say key "$(echo "$key" | sha256sum)"
done
say operators "$(agent base64 -w 0 operators)"
say revoked "$(agent base64 -w 0 revoked_keys)"
say members "$(agent tserf members -status=alive -format=json -rpc-addr=/run/tserf/rpc.sock | base64 -w 0)"
[ ! -e ${selfManagedFile} ] || [ ! -e ${selfManagedDropIn} ] || say self-managed yes
for name in $(cat ${records.files}); do
  say file "$name" "$(agent sha256sum "$name" | cut -c 1-64)$(! agent test -x "$name" || echo +x)"
done
`;

/**
 * Installs packages. The arguments are the format, the hash of the tserf package on standard input
 * (or an empty string), and the names of system packages.
 */
export const installScript = `${lock}
format=$1 hash=$2
shift 2
dir=$(mktemp -d /var/tmp/tserf-setup.XXXXXX)
trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP PIPE TERM
# With its output in a file, the package manager survives the loss of the connection.
logged() { "$@" </dev/null >"$dir/log" 2>&1 9<&- || { tail -n 20 "$dir/log"; return 1; }; }
apt_install() {
  [ -z "$(ls /var/lib/dpkg/updates)" ] || logged dpkg --force-confold --configure -a || true
  logged apt-get install -qy --no-remove -o DPkg::Lock::Timeout=600 -o DPkg::Options::=--force-confold "$@"
}
# Unlike dpkg, rpm cannot restore the old files if the new version rejects the configuration.
check_rpm() {
  # /var/tmp may be mounted with noexec.
  unpacked=$(mktemp -d /usr/lib/tserf.XXXXXX)
  trap 'rm -rf "$dir" "$unpacked"' EXIT
  chmod 755 "$unpacked"
  rpm2archive - <"$1" | tar -xz -C "$unpacked"
  logged "$unpacked/usr/lib/tserf/upgrade.sh" check
}
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l

if [ -n "$hash" ]; then
  file=$dir/tserf.$format
  say progress copying the package
  cat >"$file"
  echo "$hash  $file" | sha256sum --check --quiet
  say progress installing tserf
  if [ "$format" = deb ]; then
    apt_install --reinstall --allow-downgrades --no-install-recommends "$file"
  else
    [ ! -d /usr/lib/tserf ] || check_rpm "$file"
    logged rpm -U --force "$file"
  fi
  echo "$hash" >${records.package}
fi
if [ $# -gt 0 ]; then
  say progress installing "$@"
  if [ "$format" = deb ]; then
    logged apt-get update -q || say progress apt-get update failed, so the package lists may be old
    apt_install "$@"
  else
    logged dnf install -y "$@"
  fi
fi
`;

/** Reads a `Request` from standard input, and sends a `Report`. */
export const configureScript = `${lock}
/usr/lib/tserf/node /usr/lib/tserf/node_modules/tserf/dist/bundle/configure-server.js 9<&-
`;

/** Sends a member's `bind` setting and the one in the argument, both as its agent resolves them. */
export const bindScript = `report() {
  settings=$(timeout 30 runuser -u tserf -- tserf config show -format=json "$2")
  say "$1" "$(printf %s "$settings" | tr -d '\\n')"
}
report current /etc/tserf
report wanted "-bind=$1"
`;

/** Sends a member's invitation, and its warnings about operators that were edited by hand. */
export const inviteScript = `output=$(tserf init -format=json 2>&1) || { echo "$output"; exit 1; }
printf '%s\\n' "$output" | while read -r key value; do
  case $key in
    '"invitation":') say invitation "$(echo "$value" | tr -d '",')" ;;
    Warning:) say progress "$key $value" ;;
  esac
done
`;
