# /etc/prometheus/prometheus.yml
global: { scrape_interval: 15s }
rule_files: [alerts.yml]
scrape_configs:
  - job_name: tserf
    authorization: { credentials: TOKEN } # an agent token with the read permission
    static_configs:
      - targets: [10.0.0.5:7380, 10.0.0.11:7380, 10.0.0.12:7380]
