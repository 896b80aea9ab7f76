# /etc/tserf/agent.yaml on each web server
tags: { role: web }
retry_join: [10.0.0.11, 10.0.0.12] # any members; those that are down are retried later
