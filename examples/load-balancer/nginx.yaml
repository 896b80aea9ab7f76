# /etc/tserf/agent.yaml on a machine with nginx
keyring_file: /var/lib/tserf/keyring # the same key on all members
node_name: balancer
start_join: [10.0.0.11]
handlers:
  - use: "@tserf/handlers/load-balancer"
    with:
      select: { role: web } # the tags of the members that get requests
      port: 8080
      nginx:
        upstream: web
        file: /etc/nginx/conf.d/web-upstream.conf # written by the agent
        pid: /run/nginx.pid # shows whether nginx is running
        validate: tserf unit reload nginx # fails if nginx refuses the file
        reload: "true" # validate has already reloaded it
