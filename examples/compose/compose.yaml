name: tserf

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
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    deploy:
      replicas: 3

configs:
  agent.yaml:
    file: ./agent.yaml

secrets:
  gossip-key:
    file: ./gossip-key
