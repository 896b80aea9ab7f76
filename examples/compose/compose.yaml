name: tserf

services:
  agent:
    image: tserf:local
    command:
      - agent
      # The name of a service resolves to all of its containers.
      - -retry-join=agent
      - -keyring-file=/run/secrets/keyring.json
      - -tag=version=${VERSION:-1}
    secrets: [keyring.json]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    deploy:
      replicas: 3

secrets:
  keyring.json:
    file: ./keyring.json
