# /etc/tserf/agent.yaml on each web server.
keyring_file: /var/lib/tserf/keyring # the same key on all members
retry_join: [10.0.0.11]
tags: { role: web }
operators: /etc/tserf/operators
trust_domain: shop
handlers:
  - use: tserf-example-feature-flags
    with:
      dir: /var/lib/shop/flags
      service: shop
      # A stand-in for the app's health check, such as http://127.0.0.1:8000/health. This "app" breaks at 100%.
      health: { command: "! grep -s 100 /var/lib/shop/flags/new-checkout.json", every: 1s }
      health_timeout: 2s
      healthy_for: 1s
