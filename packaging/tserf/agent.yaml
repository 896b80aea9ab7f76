# tserf agent configuration. "tserf init" replaces this file unless you have edited it. To apply changes:
#   tserf config check /etc/tserf && systemctl restart tserf
# All .yaml and .json files in this directory are read in alphabetical order.
# All options: /usr/lib/tserf/docs/reference/configuration.md

# The address at which other members reach this server. With 127.0.0.1, no other machine can reach the agent.
# Allow TCP and UDP port 7946 between members.
bind: 127.0.0.1
# bind: 10.0.0.5
# Alternatively, use an interface's address, so that all servers can share this file.
# interface: eth0

# Members to join. Only one of them needs to be reachable.
# retry_join: [10.0.0.6, 10.0.0.7]

# This node's name (default: the hostname) and tags.
# node_name: web-1
# tags: { role: web }

# Event handlers, which run as the tserf user.
# handlers:
#   - { name: log, script: 'echo "$SERF_EVENT"', on: [member-join, member-failed] }

# Root and the tserf group control the agent through its socket. Other users have read-only access, unless they have a
# token from "tserf token new".
rpc_anonymous: read

# These two settings make the node rejoin its cluster after a restart.
snapshot_path: /var/lib/tserf/snapshot
rejoin_after_leave: true

# Anyone who has the encryption key and can reach port 7946 can join. The installer appends a random key below to keep out
# other local users. For a cluster, replace it with a keyring file that contains the same key on all members:
# /usr/lib/tserf/docs/guides/encryption.md
# keyring_file: /var/lib/tserf/keyring
