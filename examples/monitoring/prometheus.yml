# Reads the metrics of a host that was started with `manes up --metrics 127.0.0.1:9464`.
global:
  scrape_interval: 10s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: manes
    static_configs:
      - targets: ["127.0.0.1:9464"]
