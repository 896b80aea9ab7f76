# /etc/tserf/agent.yaml on each web server
keyring_file: /var/lib/tserf/keyring # the same key on all members
tags: { role: web }
retry_join: [10.0.0.11, 10.0.0.12] # any members; those that are down are retried later
