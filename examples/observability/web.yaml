# /etc/tserf/agent.yaml on each machine
keyring_file: /var/lib/tserf/keyring # the same key on all members
tags: { role: web }
start_join: [10.0.0.5]
handlers:
  - use: "@tserf/handlers/uptime" # reports load, memory, disk and uptime, and checks services
    with:
      checks:
        web: { http: "http://127.0.0.1:8080/", every: 1s } # default: 5s
  - use: "@tserf/handlers/notify" # the same entry on every machine; one of them sends each message
    with:
      webhook: { url: "http://10.0.0.5:8080/alerts" }
      shared_as: ops
      group_wait: 1s
