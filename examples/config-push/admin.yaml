# /etc/tserf/agent.yaml on the machine that files are pushed from
node_name: admin
handlers:
  - use: "@tserf/handlers/config-push"
    with:
      unsigned: true # only for trying it out: every member may send commands
