# /etc/tserf/agent.yaml on each web server
keyring_file: /var/lib/tserf/keyring # the same key on all members
tags: { role: web, port: "8080" }
start_join: [10.0.0.5]
