version: "3.8"

services:
  agent:
    image: tserf:local
    command:
      - agent
      # tasks.SERVICE resolves to all healthy tasks of a service.
      - -retry-join=tasks.agent
      - -config-file=/etc/tserf/agent.yaml
      - -keyring-file=/run/secrets/keyring.json
      - -tag=version=${VERSION:-1}
    configs:
      - source: agent.yaml
        target: /etc/tserf/agent.yaml
    secrets: [keyring.json]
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
  keyring.json:
    file: ./keyring.json
