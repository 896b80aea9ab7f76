# /etc/tserf/agent.yaml on the machine that watches the others
node_name: monitor
statsd_addr: 10.0.0.5:8125 # statsd, Telegraf, the Datadog agent and others listen there
handlers:
  - use: "@tserf/handlers/uptime"
  - use: "@tserf/handlers/notify" # on every machine, so that alerts don't depend on one
    with:
      webhook: { url: "http://10.0.0.5:8080/alerts" } # a webhook of Slack, for example
      collect: 1s # how long a message waits for further failures
