#!/bin/sh
# Makes everything in ./files readable, because the app's user could not copy files that only the agent can read. The
# affected files are listed in ./modes/MODE, so that release-job.sh can restore their modes.
set -eu
mkdir -m 755 modes
cd files

for mode in $(find . ! -type l \( ! -perm -444 -o -type d ! -perm -555 \) -printf '%m\n' | sort -u); do
  find . ! -type l -perm "$mode" -print0 >"../modes/$mode"
  chmod 644 "../modes/$mode"
  xargs -0 chmod a+rX <"../modes/$mode"
done
