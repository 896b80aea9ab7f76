#!/bin/sh
# Maintains backends.txt, with one line per live member with role=web. Each run fetches the full member list, so the
# file is correct even if events were missed while the agent was down. The agent sets SERF_RPC_ADDR, which `tserf` reads.
set -e

members=$(tserf members -status=alive -tag role=web)

# Columns: name, address with port, status, tags. `mv` replaces the list atomically.
echo "$members" | awk 'NF { sub(/:[0-9]+$/, "", $2); print $1, $2 }' | sort >backends.txt.new
mv backends.txt.new backends.txt
