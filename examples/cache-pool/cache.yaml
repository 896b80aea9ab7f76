# /etc/tserf/agent.yaml on each machine with Redis or memcached
keyring_file: /var/lib/tserf/keyring # the same key on all members
tags: { role: cache }
start_join: [10.0.0.5]
