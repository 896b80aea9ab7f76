# The tserf agent of this server. "tserf init" replaces this file, unless you have changed it. After a change:
#   tserf config check /etc/tserf && systemctl restart tserf
# All .yaml and .json files in this directory are read, in the order of their names.
# All options: /usr/lib/tserf/docs/reference/configuration.md

# The address by which the other members reach this server. With 127.0.0.1, no other machine can reach the agent.
# Allow port 7946 between the members, TCP and UDP.
bind: 127.0.0.1
# bind: 10.0.0.5
# Or the address of an interface. Then all servers can have the same file.
# interface: eth0

# Some other members. One that answers is enough.
# retry_join: [10.0.0.6, 10.0.0.7]

# The name of this node, by default the host name, and its tags.
# node_name: web-1
# tags: { role: web }

# Programs that run when something happens, as the user tserf.
# handlers:
#   - { name: log, script: 'echo "$SERF_EVENT"', on: [member-join, member-failed] }

# Root and the group tserf control the agent by its socket. Other users only read, unless they have a token: tserf token new
rpc_anonymous: read

# With these two, the node returns to its cluster after a restart.
snapshot_path: /var/lib/tserf/snapshot
rejoin_after_leave: true

# Everybody who has the key and reaches port 7946 can join. The installation adds a random one below, which keeps other users of
# this machine out. For a cluster, replace it with a keyring file that has the same key on all members:
# /usr/lib/tserf/docs/guides/encryption.md
# keyring_file: /var/lib/tserf/keyring
