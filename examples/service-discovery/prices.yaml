# /etc/tserf/agent.yaml for a price service that does not join the cluster itself
keyring_file: /var/lib/tserf/keyring # the same key on all members
tags: { role: prices, port: "8080" }
start_join: [10.0.0.5]
