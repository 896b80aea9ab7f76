# /etc/tserf/agent.yaml on a machine with HAProxy
keyring_file: /var/lib/tserf/keyring # the same key on all members
node_name: balancer
start_join: [10.0.0.11]
handlers:
  - use: "@tserf/handlers/load-balancer"
    with:
      select: { role: web } # the tags of the members that get requests
      port: 8080
      haproxy:
        socket: /run/haproxy/admin.sock
        backend: web
        state: /var/lib/tserf/web.state
