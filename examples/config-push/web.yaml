# /etc/tserf/agent.yaml on each web server
tags: { role: web }
start_join: [10.0.0.5]
handlers:
  - use: "@tserf/handlers/config-push"
    with:
      unsigned: true # for demos only: any member can send commands
      files: # the files that this node accepts (default: none)
        - path: /etc/nginx/conf.d/*.conf
          service: nginx # a push never takes down its last serving node
          reload: tserf unit reload nginx # if this fails, the old file is restored
          health: http://127.0.0.1:8000/
          healthy_for: 2s # how long it must stay healthy (default: 10s)
