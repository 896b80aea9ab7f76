# /etc/tserf/agent.yaml on each web server
keyring_file: /var/lib/tserf/keyring # the same key on all members
tags: { role: web }
start_join: [10.0.0.5]
handlers:
  - use: "@tserf/handlers/deploy"
    with:
      unsigned: true # for demos only: any member can send commands
      apps:
        shop:
          dir: /srv/shop # /srv/shop/current is the active release
          after: tserf unit restart shop
          health: http://127.0.0.1:8080/
          health_timeout: 10s
          healthy_for: 3s # how long it must stay healthy (default: 10s)
          log: tserf unit log shop # shown when a release does not become healthy
          drain: 3s # stop sending new requests 3 seconds before the restart
