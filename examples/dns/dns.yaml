# /etc/tserf/agent.yaml on a machine that looks up names. This can be any member, or all of them.
keyring_file: /var/lib/tserf/keyring # the same key on all members
node_name: shop
handlers:
  - use: "@tserf/handlers/dns"
    with:
      zone: cluster.internal
      listen: 10.0.0.5 # without this, only local clients can send queries
