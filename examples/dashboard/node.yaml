# /etc/tserf/agent.yaml on each machine
keyring_file: /var/lib/tserf/keyring # the same key on all members
tags: { role: ROLE, dc: SITE }
retry_join: [10.0.0.1]
retry_interval: 1s
http_addr: 127.0.0.1:7380 # the dashboard
handlers:
  - use: "@tserf/handlers/uptime" # checks services
    with:
      checks:
        ROLE: tcp://127.0.0.1:9000
  - use: "@tserf/handlers/deploy"
    with:
      unsigned: true # for demos only: any member can send commands
      apps: # only on the web servers
        shop:
          dir: /srv/shop
          after: tserf unit restart shop
          health: http://127.0.0.1:8080/
          health_timeout: 15s
          healthy_for: 1s
          log: tserf unit log shop
