discover: web
mdns: { disable_ipv4: true, disable_ipv6: true }
