#!/bin/sh
# Usage: tools/test/like-macos.sh COMMAND [ARGUMENT...]
#
# Runs a command on Linux under the conditions that commonly break software on macOS:
#   - the loopback interface is lo0, and its only IPv4 address is 127.0.0.1
#   - /sys is empty, and /proc shows no processes or sockets
#   - TMPDIR is as long as on a Mac, and behind a symbolic link
#   - /bin/sh is bash, tar is BSD's, sed has no -i without a suffix, and uptime uses the macOS format
#   - the user is not root
# The kernel and `process.platform` are still Linux's, and the command has no network. It needs user namespaces, iproute2 and
# libarchive-tools.
set -eu

if [ "$1" != --inside ]; then
  dir=$(mktemp -d /tmp/mac.XXXXXX)
  trap 'rm -rf "$dir"' EXIT
  trap 'exit 1' HUP INT TERM
  unshare --user --map-user=501 --map-group=20 --keep-caps --net --mount --pid --kill-child "$0" --inside "$dir" "$@"
  exit
fi
dir=$2
shift 2

ip link set lo name lo0
ip link set lo0 up multicast on
ip route del local 127.0.0.0/8 table local

# On a Mac, TMPDIR has 49 characters, and its real path has eight more.
mkdir -p "$dir/private/var/folders/zz/0123456789abcdef/T" "$dir/bin"
ln -s private/var "$dir/var"
export TMPDIR="$dir/var/folders/zz/0123456789abcdef/T/"

ln -s "$(command -v bsdtar)" "$dir/bin/tar"
cat >"$dir/bin/sed" <<SED
#!/bin/sh
case " \$* " in *' -i '*) echo 'sed: -i takes the next argument as a suffix' >&2; exit 1 ;; esac
exec $(command -v sed) "\$@"
SED
cat >"$dir/bin/uptime" <<'UPTIME'
#!/bin/sh
echo '9:41  up 3 days, 20:15, 2 users, load averages: 1.52 1.61 1.70'
UPTIME
chmod +x "$dir/bin/sed" "$dir/bin/uptime"
export PATH="$dir/bin:$PATH"

# On a Mac, Node.js and df query the kernel for executables, memory, processors and disks. These files stand in for those calls.
mkdir -p "$dir/proc/self"
ln -s "$(node -p process.execPath)" "$dir/proc/self/exe"
cat /proc/self/stat >"$dir/proc/self/stat"
cat /proc/self/mountinfo >"$dir/proc/self/mountinfo"
cat /proc/stat >"$dir/proc/stat"
cat /proc/cpuinfo >"$dir/proc/cpuinfo"
cat /proc/meminfo >"$dir/proc/meminfo"

# OpenSSH refuses to run as a user without a name.
{ cat /etc/passwd; echo "developer:x:501:20::$HOME:/bin/sh"; } >"$dir/passwd"
mount --bind "$dir/passwd" /etc/passwd
# Without a network, unknown names must not look like a failing name server.
echo 'hosts: files' >"$dir/nsswitch.conf"
mount --bind "$dir/nsswitch.conf" /etc/nsswitch.conf

mount --bind "$(command -v bash)" /bin/sh
mount -t tmpfs none /sys
mount --bind "$dir/proc" /proc

# This shell remains PID 1 and reaps orphans, as launchd does.
setpriv --inh-caps=-all --ambient-caps=-all "$@"
exit
