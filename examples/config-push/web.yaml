# /etc/tserf/agent.yaml on each web server
tags: { role: web }
start_join: [10.0.0.5]
handlers:
  - use: "@tserf/handlers/config-push"
    with:
      unsigned: true # only for trying it out: every member may send commands
      files: # what this node accepts; by default nothing
        - path: /etc/nginx/conf.d/*.conf
          service: nginx # a push never takes the last node that serves it
          reload: tserf unit reload nginx # if it fails, the old file comes back
          health: http://127.0.0.1:8000/
          healthy_for: 2s # by default 10s: then the next servers change
