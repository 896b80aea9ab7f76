# /etc/tserf/agent.yaml on the load balancer, where you also run `tserf deploy`
node_name: balancer
handlers:
  - use: "@tserf/handlers/deploy"
    with:
      unsigned: true # only for trying it out: every member may send commands
  - use: "@tserf/handlers/load-balancer"
    with:
      select: { role: web }
      service: shop # leaves a server out while this app is down or drained there
      port: 8080
      haproxy: { socket: /run/haproxy/admin.sock, backend: web, state: /var/lib/tserf/web.state }
