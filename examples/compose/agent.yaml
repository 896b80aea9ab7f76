# The name of a service resolves to all of its containers.
retry_join: [agent]
encrypt_key: ${file:/run/secrets/gossip-key}
tags:
  version: ${env:VERSION}
