name: tserf

services:
  agent:
    image: tserf:local
    command:
      - agent
      # The name of a service resolves to all of its containers.
      - -retry-join=agent
      - -config-file=/run/secrets/key.yaml
      - -tag=version=${VERSION:-1}
    secrets: [key.yaml]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    deploy:
      replicas: 3

secrets:
  key.yaml:
    file: ./key.yaml
