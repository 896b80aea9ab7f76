# /etc/prometheus/prometheus.yml
global: { scrape_interval: 15s }
rule_files: [alerts.yml]
scrape_configs:
  - job_name: tserf
    authorization: { credentials: TOKEN } # one of the agents' tokens, with the right to read
    static_configs:
      - targets: [10.0.0.5:7380, 10.0.0.11:7380, 10.0.0.12:7380]
