# /etc/tserf/agent.yaml on the machine that monitors the others
keyring_file: /var/lib/tserf/keyring # the same key on all members
node_name: monitor
statsd_addr: 10.0.0.5:8125 # works with statsd, Telegraf, the Datadog agent and others
handlers:
  - use: "@tserf/handlers/uptime"
  - use: "@tserf/handlers/notify" # on every machine, so that alerts have no single point of failure
    with:
      webhook: { url: "http://10.0.0.5:8080/alerts" } # for example, a Slack webhook
      shared_as: ops
      group_wait: 1s # how long to wait for more failures before sending
