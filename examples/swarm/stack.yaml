version: "3.8"

services:
  agent:
    image: tserf:local
    command: [agent, -config-file=/etc/tserf/agent.yaml]
    environment:
      VERSION: ${VERSION:-1}
    configs:
      - source: agent.yaml
        target: /etc/tserf/agent.yaml
    secrets: [gossip-key]
    networks: [gossip]
    read_only: true
    cap_drop: [ALL]
    deploy:
      replicas: 3
      # Members talk to each other directly, so they need no virtual IP.
      endpoint_mode: dnsrr
      update_config:
        order: start-first
        failure_action: rollback

networks:
  gossip:
    driver: overlay

configs:
  agent.yaml:
    file: ./agent.yaml

secrets:
  gossip-key:
    file: ./gossip-key
