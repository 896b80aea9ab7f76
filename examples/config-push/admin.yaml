# /etc/tserf/agent.yaml on the machine that files are pushed from
node_name: admin
handlers:
  - use: "@tserf/handlers/config-push"
    with:
      unsigned: true # for demos only: any member can send commands
