# /etc/tserf/agent.yaml on each machine whose apps use Redis
keyring_file: /var/lib/tserf/keyring # the same key on all members
start_join: [10.0.0.5]
handlers:
  - use: "@tserf/handlers/cache-pool"
    with:
      select: { role: cache } # the tags of the members that run Redis
      port: 6379
      redis: true
      listen: 127.0.0.1:22121 # apps connect to this port
      file: /etc/nutcracker/nutcracker.yml # written by the agent
      reload: tserf unit restart nutcracker
