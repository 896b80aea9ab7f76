# tasks.SERVICE resolves to all healthy tasks of a service.
retry_join: [tasks.agent]
encrypt_key: ${file:/run/secrets/gossip-key}
tags:
  version: ${env:VERSION}

# A task that is gone never returns under the same name, so don't list it for a day.
tombstone_timeout: 10m
reconnect_timeout: 10m
