# /etc/tserf/agent.yaml on the load balancer, where you also run `tserf deploy`
keyring_file: /var/lib/tserf/keyring # the same key on all members
node_name: balancer
handlers:
  - use: "@tserf/handlers/deploy"
    with:
      unsigned: true # for demos only: any member can send commands
  - use: "@tserf/handlers/load-balancer"
    with:
      select: { role: web }
      service: shop # skips servers on which this app is down or drained
      port: 8080
      haproxy: { socket: /run/haproxy/admin.sock, backend: web, state: /var/lib/tserf/web.state }
