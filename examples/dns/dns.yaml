# /etc/tserf/agent.yaml on a machine that looks up names. This can be any member, or all of them.
node_name: shop
handlers:
  - use: "@tserf/handlers/dns"
    with:
      zone: cluster.internal
      listen: 10.0.0.5 # without this, only local clients can send queries
