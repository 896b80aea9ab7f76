# /etc/tserf/agent.yaml on each web server
tags: { role: web }
start_join: [10.0.0.5]
handlers:
  - use: "@tserf/handlers/deploy"
    with:
      unsigned: true # only for trying it out: every member may send commands
      apps:
        shop:
          dir: /srv/shop # /srv/shop/current is the release that runs
          after: tserf unit restart shop
          health: http://127.0.0.1:8080/
          health_timeout: 10s
          healthy_for: 3s # by default 10s: then the next servers change
          log: tserf unit log shop # shown when a release does not become healthy
          drain: 3s # gets no new requests from 3 seconds before the restart until it is healthy
